apiVersion: v1
kind: Namespace
metadata: {name: dns}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: dns, namespace: dns}
spec:
  selector:
    matchLabels: {app: dns}
  template:
    metadata:
      labels: {app: dns}
    spec:
      containers:
      - {name: main, image: 'registry.example/dns:1'}
---
apiVersion: v1
kind: Service
metadata: {name: dns, namespace: dns}
spec:
  selector: {app: dns}
  ports:
  - {port: 80}
  type: LoadBalancer
status:
  loadBalancer:
    ingress:
    - {ip: 192.168.1.53}
