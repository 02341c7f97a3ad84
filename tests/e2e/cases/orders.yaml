# A web app whose database CloudNativePG runs. The operator makes up the password.
apiVersion: v1
kind: Namespace
metadata: {name: orders}
---
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: orders-db, namespace: orders}
spec:
  instances: 1
  imageName: registry.example/postgresql:15.1
  postgresUID: 999
  postgresGID: 999
  storage: {size: 1Gi}
  postgresql: {parameters: {shared_buffers: 16MB, jit: "off"}}
  probes: {startup: {periodSeconds: 1}, readiness: {periodSeconds: 1}}
  bootstrap: {initdb: {database: orders, owner: orders}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: orders, namespace: orders}
spec:
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders}}
    spec:
      containers:
      - name: web
        image: registry.example/orders:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: DATABASE_URL, valueFrom: {secretKeyRef: {name: orders-db-app, key: uri}}}
        - {name: READY, value: db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: orders, namespace: orders}
spec: {selector: {app: orders}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: orders, namespace: orders}
spec:
  rules:
  - host: orders.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: orders, port: {number: 80}}}}]}
