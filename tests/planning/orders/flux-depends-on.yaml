# A Kustomization needs another one, and variables from a ConfigMap.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: storage, namespace: flux-system}
spec:
  path: ./storage
  prune: true
  interval: 10m
  sourceRef: {kind: GitRepository, name: home}
status:
  conditions:
  - {type: Ready, status: 'True'}
  inventory:
    entries:
    - {id: flux-system_settings__ConfigMap, v: v1}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
  namespace: flux-system
  labels: {kustomize.toolkit.fluxcd.io/name: storage, kustomize.toolkit.fluxcd.io/namespace: flux-system}
data: {DOMAIN: home.example}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: notes, namespace: flux-system}
spec:
  path: ./notes
  prune: true
  interval: 10m
  sourceRef: {kind: GitRepository, name: home}
  dependsOn:
  - {name: storage}
  postBuild:
    substituteFrom:
    - {kind: ConfigMap, name: settings}
status:
  conditions:
  - {type: Ready, status: 'True'}
  inventory:
    entries:
    - {id: _notes__Namespace, v: v1}
    - {id: notes_notes_apps_Deployment, v: v1}
---
apiVersion: v1
kind: Namespace
metadata:
  name: notes
  labels: {kustomize.toolkit.fluxcd.io/name: notes, kustomize.toolkit.fluxcd.io/namespace: flux-system}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: notes
  namespace: notes
  labels: {kustomize.toolkit.fluxcd.io/name: notes, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: notes}
  template:
    metadata:
      labels: {app: notes}
    spec:
      containers:
      - {name: main, image: 'registry.example/notes:1'}
