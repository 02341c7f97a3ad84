apiVersion: v1
kind: Namespace
metadata: {name: page}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: page, namespace: page}
spec:
  selector:
    matchLabels: {app: page}
  template:
    metadata:
      labels: {app: page}
    spec:
      containers:
      - {name: main, image: 'registry.example/page:1'}
---
apiVersion: v1
kind: Service
metadata: {name: page, namespace: page}
spec:
  selector: {app: page}
  ports:
  - {port: 80}
  type: LoadBalancer
  externalTrafficPolicy: Local
status:
  loadBalancer:
    ingress:
    - {ip: 192.168.1.61}
