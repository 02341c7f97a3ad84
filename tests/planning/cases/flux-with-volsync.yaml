apiVersion: v1
kind: Namespace
metadata: {name: flux-system}
---
apiVersion: v1
kind: Namespace
metadata: {name: budget}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: budget, namespace: flux-system}
spec:
  path: ./budget
  prune: true
  interval: 10m
  sourceRef: {kind: GitRepository, name: home}
status:
  inventory:
    entries:
    - {id: budget_budget_apps_Deployment, v: v1}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: budget
  namespace: budget
  labels: {kustomize.toolkit.fluxcd.io/name: budget, kustomize.toolkit.fluxcd.io/namespace: flux-system}
spec:
  selector:
    matchLabels: {app: budget}
  template:
    metadata:
      labels: {app: budget}
    spec:
      containers:
      - name: main
        image: registry.example/budget:1
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: data}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: budget}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
  volumeName: budget-data
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: budget-data}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: budget, name: data}
  csi: {driver: driver.longhorn.io, volumeHandle: data}
status: {phase: Bound}
---
apiVersion: volsync.backube/v1alpha1
kind: ReplicationSource
metadata: {name: budget, namespace: budget}
spec:
  sourcePVC: data
  trigger: {schedule: 0 * * * *}
  restic:
    repository: restic
    retain: {daily: 7}
