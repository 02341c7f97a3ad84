# The claim of a finished Pod, which no app has, and an app at 0 replicas with a folder of its node.
apiVersion: v1
kind: Namespace
metadata: {name: forgotten}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: archive, namespace: forgotten}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: import, namespace: forgotten}
spec:
  restartPolicy: Never
  containers:
  - {name: import, image: busybox, command: [sh, -c, "echo 2019 > /archive/taxes"], volumeMounts: [{name: archive, mountPath: /archive}]}
  volumes: [{name: archive, persistentVolumeClaim: {claimName: archive}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: game, namespace: forgotten}
spec:
  replicas: 0
  selector: {matchLabels: {app: game}}
  template:
    metadata: {labels: {app: game}}
    spec:
      containers: [{name: game, image: registry.example/game:1, volumeMounts: [{name: world, mountPath: /world}]}]
      volumes: [{name: world, hostPath: {path: /var/games/world}}]
