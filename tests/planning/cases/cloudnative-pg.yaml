apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop, namespace: shop}
spec:
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      containers:
      - {name: main, image: 'registry.example/shop:1'}
---
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: db, namespace: shop}
spec:
  instances: 1
  storage: {size: 1Gi}
---
apiVersion: v1
kind: Pod
metadata:
  name: db-1
  namespace: shop
  ownerReferences:
  - {apiVersion: postgresql.cnpg.io/v1, kind: Cluster, name: db, controller: true}
spec:
  containers:
  - name: main
    image: ghcr.io/cloudnative-pg/postgresql:17
    volumeMounts:
    - {name: data, mountPath: /data}
  volumes:
  - name: data
    persistentVolumeClaim: {claimName: db-1}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: db-1, namespace: shop}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
  volumeName: shop-db-1
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: shop-db-1}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: shop, name: db-1}
  csi: {driver: driver.longhorn.io, volumeHandle: db-1}
status: {phase: Bound}
