# The first process of the container is a shell that does not pass SIGTERM on, and the chart gives the Pod a long grace period.
apiVersion: v1
kind: Namespace
metadata: {name: world}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: world, namespace: world}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: world, namespace: world}
spec:
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: world}
  template:
    metadata:
      labels: {app: world}
    spec:
      terminationGracePeriodSeconds: 120
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command:
        - bash
        - -ec
        - |
          /app/web.py
          echo ended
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
        persistentVolumeClaim: {claimName: world}
---
apiVersion: v1
kind: Service
metadata: {name: world, namespace: world}
spec:
  selector: {app: world}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: world, namespace: world}
spec:
  rules:
  - host: world.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: world
            port: {number: 80}
