# The app takes each folder in the top of its volume for one of its own, and does not start beside a foreign one. Kafka does so with its log
# directory.
apiVersion: v1
kind: Namespace
metadata: {name: queue}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: queue, namespace: queue}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: queue, namespace: queue}
spec:
  selector:
    matchLabels: {app: queue}
  template:
    metadata:
      labels: {app: queue}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command:
        - bash
        - -ec
        - |
          mkdir -p /data/orders-0
          for one in $(find /data -mindepth 1 -maxdepth 1 -type d ! -name lost+found); do
            [[ $one =~ -[0-9]+$ ]] || { echo "$one is no partition"; exit 1; }
          done
          exec /app/web.py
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
        persistentVolumeClaim: {claimName: queue}
---
apiVersion: v1
kind: Service
metadata: {name: queue, namespace: queue}
spec:
  selector: {app: queue}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: queue, namespace: queue}
spec:
  rules:
  - host: queue.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: queue
            port: {number: 80}
