apiVersion: v1
kind: Namespace
metadata: {name: network}
---
apiVersion: v1
kind: Namespace
metadata: {name: blog}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: nginx-external-controller, namespace: network}
spec:
  selector:
    matchLabels: {app: nginx-external-controller}
  template:
    metadata:
      labels: {app: nginx-external-controller}
    spec:
      containers:
      - {name: main, image: 'registry.k8s.io/ingress-nginx/controller:v1.12.0'}
---
apiVersion: v1
kind: Service
metadata:
  name: nginx-external-controller
  namespace: network
  labels: {app.kubernetes.io/name: ingress-nginx}
spec:
  selector: {app: nginx-external-controller}
  ports:
  - {port: 80}
  type: LoadBalancer
status:
  loadBalancer:
    ingress:
    - {ip: 192.168.1.201}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: nginx-internal-controller, namespace: network}
spec:
  selector:
    matchLabels: {app: nginx-internal-controller}
  template:
    metadata:
      labels: {app: nginx-internal-controller}
    spec:
      containers:
      - {name: main, image: 'registry.k8s.io/ingress-nginx/controller:v1.12.0'}
---
apiVersion: v1
kind: Service
metadata:
  name: nginx-internal-controller
  namespace: network
  labels: {app.kubernetes.io/name: ingress-nginx}
spec:
  selector: {app: nginx-internal-controller}
  ports:
  - {port: 80}
  type: LoadBalancer
status:
  loadBalancer:
    ingress:
    - {ip: 192.168.1.202}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: blog, namespace: blog}
spec:
  selector:
    matchLabels: {app: blog}
  template:
    metadata:
      labels: {app: blog}
    spec:
      containers:
      - {name: main, image: 'registry.example/blog:1'}
---
apiVersion: v1
kind: Service
metadata: {name: blog, namespace: blog}
spec:
  selector: {app: blog}
  ports:
  - {port: 80}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: blog, namespace: blog}
spec:
  ingressClassName: internal
  rules:
  - host: blog.home.example
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: blog
            port: {number: 80}
