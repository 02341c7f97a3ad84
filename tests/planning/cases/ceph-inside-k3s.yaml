apiVersion: v1
kind: Namespace
metadata: {name: rook-ceph}
---
apiVersion: v1
kind: Namespace
metadata: {name: papers}
---
apiVersion: ceph.rook.io/v1
kind: CephCluster
metadata: {name: rook-ceph, namespace: rook-ceph}
spec:
  storage: {useAllNodes: true}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: rook-ceph-osd, namespace: rook-ceph}
spec:
  selector:
    matchLabels: {app: rook-ceph-osd}
  template:
    metadata:
      labels: {app: rook-ceph-osd}
    spec:
      containers:
      - {name: main, image: 'quay.io/ceph/ceph:v19'}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: papers, namespace: papers}
spec:
  selector:
    matchLabels: {app: papers}
  template:
    metadata:
      labels: {app: papers}
    spec:
      containers:
      - name: main
        image: registry.example/papers:1
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: data}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: papers}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
  volumeName: papers-data
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: papers-data}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: papers, name: data}
  csi:
    driver: rook-ceph.rbd.csi.ceph.com
    volumeHandle: data
    volumeAttributes: {pool: pool, imageName: csi-vol-1}
status: {phase: Bound}
