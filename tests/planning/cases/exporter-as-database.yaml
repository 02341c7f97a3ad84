apiVersion: v1
kind: Namespace
metadata: {name: recipes}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: db, namespace: recipes}
spec:
  selector:
    matchLabels: {app: db}
  template:
    metadata:
      labels: {app: db}
    spec:
      containers:
      - name: main
        image: postgres:17
        volumeMounts:
        - {name: data, mountPath: /data}
      - name: metrics
        image: quay.io/prometheuscommunity/postgres-exporter:v0.17.1
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: data}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: recipes}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
  volumeName: recipes-data
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: recipes-data}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: recipes, name: data}
  csi: {driver: driver.longhorn.io, volumeHandle: data}
status: {phase: Bound}
