# VolSync backs the PVC up. Its mover also mounts a cache PVC of the default class, which is local too.
apiVersion: v1
kind: Namespace
metadata: {name: budget}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: budget, namespace: budget}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: budget, namespace: budget}
spec:
  replicas: 1
  selector: {matchLabels: {app: budget}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: budget}}
    spec:
      containers:
      - name: web
        image: registry.example/budget:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: budget}}]
---
apiVersion: v1
kind: Service
metadata: {name: budget, namespace: budget}
spec: {selector: {app: budget}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: budget, namespace: budget}
spec:
  rules:
  - host: budget.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: budget, port: {number: 80}}}}]}
---
apiVersion: v1
kind: Secret
metadata: {name: budget-restic, namespace: budget}
stringData: {RESTIC_REPOSITORY: "rest:http://192.168.1.1:8001/budget/", RESTIC_PASSWORD: not-a-real-password}
---
apiVersion: volsync.backube/v1alpha1
kind: ReplicationSource
metadata: {name: budget, namespace: budget}
spec:
  sourcePVC: budget
  trigger: {schedule: "0 3 * * *"}
  restic: {repository: budget-restic, copyMethod: Direct, retain: {daily: 7}}
