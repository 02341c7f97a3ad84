apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: controllers, namespace: flux-system}
spec:
  interval: 10m
  retryInterval: 5s
  path: ./platform/controllers
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system}
  wait: true
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: configs, namespace: flux-system}
spec:
  interval: 10m
  retryInterval: 5s
  path: ./platform/configs
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system}
  dependsOn: [{name: controllers}]
