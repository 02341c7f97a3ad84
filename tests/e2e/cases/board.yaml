# The Service board also selects a worker, which gets no request because it has no port named http. Each Pod answers with its own name.
apiVersion: v1
kind: Namespace
metadata: {name: board}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: board}
spec:
  selector: {matchLabels: {app: board}}
  template:
    metadata: {labels: {app: board}}
    spec:
      containers:
      - name: web
        image: registry.example/board:1
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SAYS, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker, namespace: board}
spec:
  selector: {matchLabels: {app: board, component: worker}}
  template:
    metadata: {labels: {app: board, component: worker}}
    spec:
      containers:
      - name: web
        image: registry.example/board:1
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SAYS, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: board}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - name: web
        image: registry.example/board:1
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SAYS, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
---
apiVersion: v1
kind: Service
metadata: {name: board, namespace: board}
spec: {selector: {app: board}, ports: [{name: http, port: 80, targetPort: http}]}
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: board}
spec: {clusterIP: None, selector: {app: db}, ports: [{name: http, port: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: board, namespace: board}
spec:
  rules:
  - host: board.home.arpa
    http:
      paths:
      - {path: /, pathType: Prefix, backend: {service: {name: board, port: {number: 80}}}}
      - {path: /db, pathType: Prefix, backend: {service: {name: db, port: {number: 8080}}}}
