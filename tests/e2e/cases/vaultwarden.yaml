# An app with SQLite, whose volume VolSync backs up once a day.
apiVersion: v1
kind: Namespace
metadata: {name: vaultwarden}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: vaultwarden, namespace: vaultwarden}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: vaultwarden, namespace: vaultwarden}
spec:
  replicas: 1
  selector: {matchLabels: {app: vaultwarden}}
  strategy: {type: Recreate}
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
---
apiVersion: v1
kind: Secret
metadata: {name: vaultwarden-restic, namespace: vaultwarden}
stringData: {RESTIC_REPOSITORY: "rest:http://192.168.1.1:8001/vaultwarden/", RESTIC_PASSWORD: not-a-real-password}
---
apiVersion: volsync.backube/v1alpha1
kind: ReplicationSource
metadata: {name: vaultwarden, namespace: vaultwarden}
spec:
  sourcePVC: vaultwarden
  trigger: {schedule: "0 3 * * *"}
  restic: {repository: vaultwarden-restic, copyMethod: Direct, retain: {daily: 7}}
