apiVersion: v1
kind: Namespace
metadata: {name: wiki}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: wiki, namespace: wiki}
spec:
  selector:
    matchLabels: {app: wiki}
  template:
    metadata:
      labels: {app: wiki}
    spec:
      containers:
      - {name: main, image: 'registry.example/wiki:1'}
---
apiVersion: v1
kind: Service
metadata: {name: wiki, namespace: wiki}
spec:
  selector: {app: wiki}
  ports:
  - {port: 80}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: wiki, namespace: wiki}
spec:
  parentRefs:
  - {name: home}
  hostnames: [wiki.home.example]
  rules:
  - backendRefs:
    - {name: wiki, port: 80}
