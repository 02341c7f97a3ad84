apiVersion: v1
kind: Namespace
metadata: {name: feeds}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: feeds, namespace: feeds}
spec:
  selector:
    matchLabels: {app: feeds}
  template:
    metadata:
      labels: {app: feeds}
    spec:
      containers:
      - name: main
        image: registry.example/feeds:1
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: data}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: feeds}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
  volumeName: feeds-data
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: feeds-data}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: feeds, name: data}
  csi: {driver: org.democratic-csi.local-hostpath, volumeHandle: data}
status: {phase: Bound}
