apiVersion: v1
kind: Namespace
metadata: {name: torrent}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: torrent, namespace: torrent}
spec:
  selector:
    matchLabels: {app: torrent}
  template:
    metadata:
      labels: {app: torrent}
    spec:
      containers:
      - {name: main, image: 'registry.example/torrent:1'}
---
apiVersion: v1
kind: Service
metadata: {name: torrent, namespace: torrent}
spec:
  selector: {app: torrent}
  ports:
  - {port: 80}
  type: LoadBalancer
  externalTrafficPolicy: Local
status:
  loadBalancer:
    ingress:
    - {ip: 192.168.1.60}
