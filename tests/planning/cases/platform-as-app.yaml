apiVersion: v1
kind: Namespace
metadata: {name: cert-manager}
---
apiVersion: v1
kind: Namespace
metadata: {name: argocd}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cert-manager, namespace: cert-manager}
spec:
  selector:
    matchLabels: {app: cert-manager}
  template:
    metadata:
      labels: {app: cert-manager}
    spec:
      containers:
      - {name: main, image: 'quay.io/jetstack/cert-manager-controller:v1'}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cert-manager-webhook, namespace: cert-manager}
spec:
  selector:
    matchLabels: {app: cert-manager-webhook}
  template:
    metadata:
      labels: {app: cert-manager-webhook}
    spec:
      containers:
      - {name: main, image: 'quay.io/jetstack/cert-manager-webhook:v1'}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: argocd-server, namespace: argocd}
spec:
  selector:
    matchLabels: {app: argocd-server}
  template:
    metadata:
      labels: {app: argocd-server}
    spec:
      containers:
      - {name: main, image: 'quay.io/argoproj/argocd:v3'}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: argocd-redis, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}
spec:
  selector:
    matchLabels: {app: argocd-redis}
  template:
    metadata:
      labels: {app: argocd-redis}
    spec:
      containers:
      - {name: main, image: 'redis:7'}
