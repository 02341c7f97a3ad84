apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: diary, namespace: flux-system}
spec:
  interval: 10m
  retryInterval: 5s
  path: ./apps/diary
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system}
  dependsOn: [{name: configs}]
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: safe, namespace: flux-system}
spec:
  interval: 10m
  retryInterval: 5s
  path: ./apps/safe
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system}
  dependsOn: [{name: configs}]
