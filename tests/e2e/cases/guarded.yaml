# An app that only the K3s node and the computer 192.168.1.1 may use. The load balancer can offer its port 8080; port 80 belongs to Traefik.
apiVersion: v1
kind: Namespace
metadata: {name: store}
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: known, namespace: store}
spec: {ipAllowList: {sourceRange: [192.168.1.1/32, 192.168.1.10/32]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: store, namespace: store}
spec:
  selector: {matchLabels: {app: store}}
  template:
    metadata: {labels: {app: store}}
    spec:
      containers:
      - name: web
        image: registry.example/store:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: DRAIN, value: "3"}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: store, namespace: store}
spec: {selector: {app: store}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: api, namespace: store}
spec: {selector: {app: store}, ports: [{name: http, port: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: store
  namespace: store
  annotations: {traefik.ingress.kubernetes.io/router.middlewares: store-known@kubernetescrd}
spec:
  rules:
  - host: store.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: store, port: {number: 80}}}}]}
---
# An app that calls it.
apiVersion: v1
kind: Namespace
metadata: {name: front}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: front, namespace: front}
spec:
  selector: {matchLabels: {app: front}}
  template:
    metadata: {labels: {app: front}}
    spec:
      containers:
      - name: web
        image: registry.example/front:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: DRAIN, value: "3"}
        - {name: CALL, value: "http://api.store.svc.cluster.local:8080/"}
        - {name: PAGES, value: "http://store.store.svc.cluster.local/"}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: front, namespace: front}
spec: {selector: {app: front}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: front, namespace: front}
spec:
  rules:
  - host: front.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: front, port: {number: 80}}}}]}
