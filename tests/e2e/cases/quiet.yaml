# Two apps without users that never write: the volume of one is empty, that of the other has one file. No Pod mounts the claim `archive`.
apiVersion: v1
kind: Namespace
metadata: {name: empty}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: empty, namespace: empty}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: empty, namespace: empty}
spec:
  replicas: 1
  selector: {matchLabels: {app: empty}}
  template:
    metadata: {labels: {app: empty}}
    spec:
      containers: [{name: web, image: "registry.example/empty:1", volumeMounts: [{name: data, mountPath: /data}]}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: empty}}]
---
apiVersion: v1
kind: Namespace
metadata: {name: unchanged}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: unchanged, namespace: unchanged}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: unchanged, namespace: unchanged}
spec:
  replicas: 1
  selector: {matchLabels: {app: unchanged}}
  template:
    metadata: {labels: {app: unchanged}}
    spec:
      containers: [{name: web, image: "registry.example/unchanged:1", volumeMounts: [{name: data, mountPath: /data}]}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: unchanged}}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: archive, namespace: unchanged}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: fill, namespace: unchanged}
spec:
  ttlSecondsAfterFinished: 0
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: fill
        image: busybox
        command: [sh, -ec, "echo old >/archive/letter; echo constant >/data/settings"]
        volumeMounts: [{name: archive, mountPath: /archive}, {name: data, mountPath: /data}]
      volumes: [{name: archive, persistentVolumeClaim: {claimName: archive}}, {name: data, persistentVolumeClaim: {claimName: unchanged}}]
