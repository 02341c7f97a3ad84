# ntfy keeps its messages in SQLite.
apiVersion: v1
kind: Namespace
metadata: {name: ntfy}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ntfy, namespace: ntfy}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ntfy, namespace: ntfy}
spec:
  replicas: 1
  selector: {matchLabels: {app: ntfy}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: ntfy}, annotations: {prometheus.io/scrape: "true"}}
    spec:
      containers:
      - name: ntfy
        image: binwiederhier/ntfy:v2.21.0
        args: [serve]
        env:
        - {name: NTFY_CACHE_FILE, value: /var/cache/ntfy/cache.db}
        - {name: NTFY_ENABLE_METRICS, value: "true"}
        - {name: NTFY_VISITOR_REQUEST_LIMIT_BURST, value: "100000"}
        ports: [{name: http, containerPort: 80}]
        readinessProbe: {httpGet: {path: /v1/health, port: http}, timeoutSeconds: 5}
        volumeMounts: [{name: data, mountPath: /var/cache/ntfy}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: ntfy}}]
---
apiVersion: v1
kind: Service
metadata: {name: ntfy, namespace: ntfy}
spec: {selector: {app: ntfy}, ports: [{name: http, port: 80, targetPort: http}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: ntfy, namespace: ntfy}
spec:
  rules:
  - host: ntfy.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: ntfy, port: {number: 80}}}}]}
