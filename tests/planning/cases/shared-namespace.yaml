apiVersion: v1
kind: Namespace
metadata: {name: flux-system}
---
apiVersion: v1
kind: Namespace
metadata: {name: media}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: books, namespace: flux-system}
spec:
  path: ./books
  prune: true
  interval: 10m
  sourceRef: {kind: GitRepository, name: home}
status:
  inventory:
    entries:
    - {id: media_books_apps_Deployment, v: v1}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: films, namespace: flux-system}
spec:
  path: ./films
  prune: true
  interval: 10m
  sourceRef: {kind: GitRepository, name: home}
status:
  inventory:
    entries:
    - {id: media_films_apps_Deployment, v: v1}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: books
  namespace: media
  labels: {kustomize.toolkit.fluxcd.io/name: books, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: books}
  template:
    metadata:
      labels: {app: books}
    spec:
      containers:
      - {name: main, image: 'registry.example/books:1'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: films
  namespace: media
  labels: {kustomize.toolkit.fluxcd.io/name: films, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: films}
  template:
    metadata:
      labels: {app: films}
    spec:
      containers:
      - {name: main, image: 'registry.example/films:1'}
