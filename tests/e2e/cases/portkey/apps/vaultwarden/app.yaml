apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: vaultwarden, namespace: vaultwarden}
spec: {storageClassName: ceph-block, accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: vaultwarden, namespace: vaultwarden}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector: {matchLabels: {app: vaultwarden}}
  template:
    metadata: {labels: {app: vaultwarden}}
    spec:
      containers:
      - name: web
        image: registry.example/vaultwarden:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/vaultwarden.db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: vaultwarden}}]
---
apiVersion: v1
kind: Service
metadata: {name: vaultwarden, namespace: vaultwarden}
spec: {selector: {app: vaultwarden}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: vaultwarden, namespace: vaultwarden}
spec:
  rules:
  - host: vaultwarden.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: vaultwarden, port: {number: 80}}}}]}
