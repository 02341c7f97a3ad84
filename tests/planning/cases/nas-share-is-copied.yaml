apiVersion: v1
kind: Namespace
metadata: {name: video}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: server, namespace: video}
spec:
  selector:
    matchLabels: {app: server}
  template:
    metadata:
      labels: {app: server}
    spec:
      containers:
      - name: main
        image: registry.example/server:1
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: config}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: films, namespace: video}
spec:
  selector:
    matchLabels: {app: films}
  template:
    metadata:
      labels: {app: films}
    spec:
      containers:
      - name: main
        image: registry.example/films:1
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: films}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shows, namespace: video}
spec:
  selector:
    matchLabels: {app: shows}
  template:
    metadata:
      labels: {app: shows}
    spec:
      containers:
      - name: main
        image: registry.example/shows:1
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: shows}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: config, namespace: video}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
  volumeName: video-config
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: video-config}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: video, name: config}
  csi: {driver: driver.longhorn.io, volumeHandle: config}
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: films, namespace: video}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
  volumeName: video-films
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: video-films}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: video, name: films}
  nfs: {server: 192.168.1.5, path: /films}
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: shows, namespace: video}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
  volumeName: video-shows
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: video-shows}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: video, name: shows}
  csi:
    driver: smb.csi.k8s.io
    volumeHandle: shows
    volumeAttributes: {source: //nas.home.example/shows}
status: {phase: Bound}
