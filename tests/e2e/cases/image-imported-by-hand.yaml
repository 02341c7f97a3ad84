# The owner has built the image at home, and has imported it with `ctr` on the nodes of both clusters. No registry has it.
apiVersion: v1
kind: Namespace
metadata: {name: meter}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: meter, namespace: meter}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: meter, namespace: meter}
spec:
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: meter}
  template:
    metadata:
      labels: {app: meter}
    spec:
      containers:
      - name: web
        image: meter:1
        imagePullPolicy: Never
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
        persistentVolumeClaim: {claimName: meter}
---
apiVersion: v1
kind: Service
metadata: {name: meter, namespace: meter}
spec:
  selector: {app: meter}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: meter, namespace: meter}
spec:
  rules:
  - host: meter.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: meter
            port: {number: 80}
