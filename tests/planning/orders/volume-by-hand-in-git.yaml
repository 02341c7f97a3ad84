# A claim in Git names its own local volume.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: diary, namespace: flux-system}
spec:
  path: ./diary
  prune: true
  interval: 10m
  sourceRef: {kind: GitRepository, name: home}
status:
  conditions:
  - {type: Ready, status: 'True'}
  inventory:
    entries:
    - {id: _diary__Namespace, v: v1}
    - {id: diary_diary_apps_Deployment, v: v1}
    - {id: diary_days__PersistentVolumeClaim, v: v1}
    - {id: _diary-days__PersistentVolume, v: v1}
---
apiVersion: v1
kind: Namespace
metadata:
  name: diary
  labels: {kustomize.toolkit.fluxcd.io/name: diary, kustomize.toolkit.fluxcd.io/namespace: flux-system}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: diary
  namespace: diary
  labels: {kustomize.toolkit.fluxcd.io/name: diary, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: diary}
  template:
    metadata:
      labels: {app: diary}
    spec:
      volumes:
      - name: days
        persistentVolumeClaim: {claimName: days}
      containers:
      - name: main
        image: registry.example/diary:1
        volumeMounts:
        - {name: days, mountPath: /days}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: days
  namespace: diary
  labels: {kustomize.toolkit.fluxcd.io/name: diary, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: ''
  volumeName: diary-days
  resources:
    requests: {storage: 1Gi}
status:
  phase: Bound
  capacity: {storage: 1Gi}
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: diary-days
  labels: {kustomize.toolkit.fluxcd.io/name: diary, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: ''
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: diary, name: days}
  local: {path: /srv/diary}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions:
        - key: kubernetes.io/hostname
          operator: In
          values: [strong]
status: {phase: Bound}
