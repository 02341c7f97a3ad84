# The claim has the access mode ReadWriteOncePod, so no second Pod can mount it while the app runs.
apiVersion: v1
kind: Namespace
metadata: {name: ledger}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ledger, namespace: ledger}
spec:
  accessModes: [ReadWriteOncePod]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ledger, namespace: ledger}
spec:
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: ledger}
  template:
    metadata:
      labels: {app: ledger}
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
        persistentVolumeClaim: {claimName: ledger}
---
apiVersion: v1
kind: Service
metadata: {name: ledger, namespace: ledger}
spec:
  selector: {app: ledger}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: ledger, namespace: ledger}
spec:
  rules:
  - host: ledger.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: ledger
            port: {number: 80}
