# A claim in Git names a StorageClass of the owner.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: two-copies}
provisioner: driver.longhorn.io
parameters: {numberOfReplicas: '2'}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: ledger, namespace: flux-system}
spec:
  path: ./ledger
  prune: true
  interval: 10m
  sourceRef: {kind: GitRepository, name: home}
status:
  conditions:
  - {type: Ready, status: 'True'}
  inventory:
    entries:
    - {id: _ledger__Namespace, v: v1}
    - {id: ledger_ledger_apps_Deployment, v: v1}
    - {id: ledger_books__PersistentVolumeClaim, v: v1}
---
apiVersion: v1
kind: Namespace
metadata:
  name: ledger
  labels: {kustomize.toolkit.fluxcd.io/name: ledger, kustomize.toolkit.fluxcd.io/namespace: flux-system}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ledger
  namespace: ledger
  labels: {kustomize.toolkit.fluxcd.io/name: ledger, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: ledger}
  template:
    metadata:
      labels: {app: ledger}
    spec:
      volumes:
      - name: books
        persistentVolumeClaim: {claimName: books}
      containers:
      - name: main
        image: registry.example/ledger:1
        volumeMounts:
        - {name: books, mountPath: /books}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: books
  namespace: ledger
  labels: {kustomize.toolkit.fluxcd.io/name: ledger, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: two-copies
  volumeName: ledger-books
  resources:
    requests: {storage: 1Gi}
status:
  phase: Bound
  capacity: {storage: 1Gi}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: ledger-books}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: two-copies
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: ledger, name: books}
  csi: {driver: driver.longhorn.io, volumeHandle: ledger-books}
status: {phase: Bound}
