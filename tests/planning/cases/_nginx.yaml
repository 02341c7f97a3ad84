# ingress-nginx under its usual name.
apiVersion: v1
kind: Namespace
metadata: {name: ingress-nginx}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ingress-nginx-controller, namespace: ingress-nginx}
spec:
  selector:
    matchLabels: {app: ingress-nginx-controller}
  template:
    metadata:
      labels: {app: ingress-nginx-controller}
    spec:
      containers:
      - {name: main, image: 'registry.k8s.io/ingress-nginx/controller:v1.12.0'}
---
apiVersion: v1
kind: Service
metadata:
  name: ingress-nginx-controller
  namespace: ingress-nginx
  labels: {app.kubernetes.io/name: ingress-nginx}
spec:
  selector: {app: ingress-nginx-controller}
  ports:
  - {port: 80}
  type: LoadBalancer
status:
  loadBalancer:
    ingress:
    - {ip: 192.168.1.200}
