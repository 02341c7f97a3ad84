apiVersion: v1
kind: Namespace
metadata: {name: flux-system}
---
apiVersion: v1
kind: Namespace
metadata: {name: notes}
---
apiVersion: v1
kind: Namespace
metadata: {name: todo}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: flux-system}
spec:
  path: ./apps
  prune: true
  interval: 10m
  sourceRef: {kind: GitRepository, name: home}
status:
  inventory:
    entries:
    - {id: notes_notes_apps_Deployment, v: v1}
    - {id: todo_todo_apps_Deployment, v: v1}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: notes
  namespace: notes
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: notes}
  template:
    metadata:
      labels: {app: notes}
    spec:
      containers:
      - {name: main, image: 'registry.example/notes:1'}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: todo
  namespace: todo
  labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: todo}
  template:
    metadata:
      labels: {app: todo}
    spec:
      containers:
      - {name: main, image: 'registry.example/todo:1'}
