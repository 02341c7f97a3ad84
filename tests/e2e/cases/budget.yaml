# An app behind a login, with SQLite and the default rollout strategy. The passwords are `secret` and `old`.
apiVersion: v1
kind: Namespace
metadata: {name: budget}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: budget, namespace: budget}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Secret
metadata: {name: logins, namespace: budget}
stringData:
  users: |
    me:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=
    lodger:{SHA}wA27ydrfvh4jLpOnKd1HUvreCr8=
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: login, namespace: budget}
spec: {basicAuth: {secret: logins}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: budget, namespace: budget}
spec:
  replicas: 1
  selector: {matchLabels: {app: budget}}
  template:
    metadata: {labels: {app: budget}}
    spec:
      containers:
      - name: web
        image: registry.example/budget:24.1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/budget.db}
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
metadata: {name: budget, namespace: budget, annotations: {traefik.ingress.kubernetes.io/router.middlewares: budget-login@kubernetescrd}}
spec:
  rules:
  - host: budget.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: budget, port: {number: 80}}}}]}
