# A media server asks for the resource of Intel's device plugin. The node of K3s offers it, and that of Talos does not.
apiVersion: v1
kind: Namespace
metadata: {name: films}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: films, namespace: films}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: films, namespace: films}
spec:
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: films}
  template:
    metadata:
      labels: {app: films}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        resources:
          limits: {gpu.intel.com/i915: 1}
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
        persistentVolumeClaim: {claimName: films}
---
apiVersion: v1
kind: Service
metadata: {name: films, namespace: films}
spec:
  selector: {app: films}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: films, namespace: films}
spec:
  rules:
  - host: films.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: films
            port: {number: 80}
