apiVersion: v1
kind: Namespace
metadata: {name: chat}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: chat}
spec:
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      containers:
      - {name: main, image: 'registry.example/web:1'}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api, namespace: chat}
spec:
  selector:
    matchLabels: {app: api}
  template:
    metadata:
      labels: {app: api}
    spec:
      containers:
      - {name: main, image: 'registry.example/api:1'}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: chat}
spec:
  selector: {app: web}
  ports:
  - {port: 80}
---
apiVersion: v1
kind: Service
metadata: {name: api, namespace: chat}
spec:
  selector: {app: api}
  ports:
  - {port: 80}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: chat, namespace: chat}
spec:
  ingressClassName: nginx
  rules:
  - host: chat.home.example
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: web
            port: {number: 80}
      - path: /api
        pathType: Prefix
        backend:
          service:
            name: api
            port: {number: 80}
