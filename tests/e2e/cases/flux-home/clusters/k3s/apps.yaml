apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: notes, namespace: flux-system}
spec:
  interval: 10m
  retryInterval: 10s
  path: ./apps/notes
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system}
  dependsOn: [{name: configs}]
  force: true
  postBuild: {substituteFrom: [{kind: ConfigMap, name: cluster-settings}, {kind: Secret, name: cluster-secrets}]}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: wiki, namespace: flux-system}
spec:
  interval: 10m
  retryInterval: 10s
  path: ./apps/wiki
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system}
  dependsOn: [{name: configs}]
  decryption: {provider: sops, secretRef: {name: sops-age}}
  postBuild: {substituteFrom: [{kind: ConfigMap, name: cluster-settings}, {kind: Secret, name: cluster-secrets}]}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: blog, namespace: flux-system}
spec:
  interval: 10m
  retryInterval: 10s
  path: ./apps/blog
  prune: true
  sourceRef: {kind: GitRepository, name: flux-system}
  dependsOn: [{name: configs}, {name: notes}]
  serviceAccountName: deployer
  images: [{name: registry.example/blog, newTag: "1"}]
  postBuild: {substituteFrom: [{kind: ConfigMap, name: cluster-settings}, {kind: Secret, name: cluster-secrets}]}
