# /mnt/disk is a second disk of several TB. The app mounts it, and a folder of it.
apiVersion: v1
kind: Namespace
metadata: {name: player}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: player, namespace: player}
spec:
  selector:
    matchLabels: {app: player}
  template:
    metadata:
      labels: {app: player}
    spec:
      nodeSelector: {kubernetes.io/hostname: strong}
      volumes:
      - name: library
        persistentVolumeClaim: {claimName: library}
      - name: films
        hostPath: {path: /mnt/disk/films}
      - name: disk
        hostPath: {path: /mnt/disk}
      containers:
      - name: main
        image: registry.example/player:1
        volumeMounts:
        - {name: library, mountPath: /library}
        - {name: films, mountPath: /films, readOnly: true}
        - {name: disk, mountPath: /disk}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: library, namespace: player}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: longhorn
  volumeName: player-library
  resources:
    requests: {storage: 1Gi}
status:
  phase: Bound
  capacity: {storage: 1Gi}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: player-library}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: longhorn
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: player, name: library}
  csi: {driver: driver.longhorn.io, volumeHandle: player-library}
status: {phase: Bound}
