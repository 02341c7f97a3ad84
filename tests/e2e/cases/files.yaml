# An app with SQLite that runs as user 999. Only that user may enter its volume, and the app does not set that up again when it starts.
apiVersion: v1
kind: Namespace
metadata: {name: files}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: files, namespace: files}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: set-up, namespace: files}
spec:
  ttlSecondsAfterFinished: 0
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: set-up
        image: busybox
        command: [sh, -ec, "chown 999:999 /data; chmod 700 /data"]
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: files}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: files, namespace: files}
spec:
  replicas: 1
  selector: {matchLabels: {app: files}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: files}}
    spec:
      securityContext: {runAsUser: 999, runAsGroup: 999}
      containers:
      - name: web
        image: registry.example/files:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/files.db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: files}}]
---
apiVersion: v1
kind: Service
metadata: {name: files, namespace: files}
spec: {selector: {app: files}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: files, namespace: files}
spec:
  rules:
  - host: files.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: files, port: {number: 80}}}}]}
