apiVersion: v1
kind: Namespace
metadata: {name: site}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: site, namespace: site}
spec:
  selector:
    matchLabels: {app: site}
  template:
    metadata:
      labels: {app: site}
    spec:
      containers:
      - {name: main, image: 'registry.example/site:1'}
---
apiVersion: v1
kind: Service
metadata: {name: site, namespace: site}
spec:
  selector: {app: site}
  ports:
  - {port: 80}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: site
  namespace: site
  annotations: {nginx.ingress.kubernetes.io/rewrite-target: /}
spec:
  ingressClassName: nginx
  rules:
  - host: site.home.example
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: site
            port: {number: 80}
