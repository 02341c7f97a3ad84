# A chart whose persistence is off by default: the app keeps its records in an emptyDir, and its Pod has never been replaced.
apiVersion: v1
kind: Namespace
metadata: {name: pantry}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: pantry, namespace: pantry}
spec:
  selector:
    matchLabels: {app: pantry}
  template:
    metadata:
      labels: {app: pantry}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        - {name: FILE, value: /data/ids}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 3
          timeoutSeconds: 5
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        emptyDir: {}
---
apiVersion: v1
kind: Service
metadata: {name: pantry, namespace: pantry}
spec:
  selector: {app: pantry}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: pantry, namespace: pantry}
spec:
  rules:
  - host: pantry.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: pantry
            port: {number: 80}
