apiVersion: v1
kind: Namespace
metadata: {name: sso}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: traefik, namespace: kube-system}
spec:
  selector:
    matchLabels: {app: traefik}
  template:
    metadata:
      labels: {app: traefik}
    spec:
      containers:
      - {name: main, image: 'traefik:v3'}
---
apiVersion: v1
kind: Service
metadata: {name: traefik, namespace: kube-system}
spec:
  selector: {app: traefik}
  ports:
  - {port: 80}
  type: LoadBalancer
status:
  loadBalancer:
    ingress:
    - {ip: 192.168.1.200}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: sso, namespace: sso}
spec:
  selector:
    matchLabels: {app: sso}
  template:
    metadata:
      labels: {app: sso}
    spec:
      containers:
      - {name: main, image: 'registry.example/sso:1'}
---
apiVersion: v1
kind: Service
metadata: {name: sso, namespace: sso}
spec:
  selector: {app: sso}
  ports:
  - {port: 80}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: outpost, namespace: sso}
spec:
  routes:
  - kind: Rule
    match: PathPrefix(`/outpost/`)
    services:
    - {port: 80, name: sso}
