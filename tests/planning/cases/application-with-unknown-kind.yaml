apiVersion: v1
kind: Namespace
metadata: {name: argocd}
---
apiVersion: v1
kind: Namespace
metadata: {name: login}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: login, namespace: argocd}
spec:
  project: default
  destination: {name: in-cluster, namespace: login}
  source: {repoURL: 'https://git.example/home', path: login}
status:
  sync: {status: Synced}
  resources:
  - {group: apps, version: v1, kind: Deployment, namespace: login, name: login}
  - {group: cert-manager.io, version: v1, kind: Issuer, namespace: login, name: login}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: login, namespace: login}
spec:
  selector:
    matchLabels: {app: login}
  template:
    metadata:
      labels: {app: login}
    spec:
      containers:
      - {name: main, image: 'registry.example/login:1'}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: login, namespace: login}
spec:
  selfSigned: {}
