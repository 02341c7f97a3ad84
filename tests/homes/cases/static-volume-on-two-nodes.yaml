# With three-machines.yaml: attic and cellar each have a static local PV.
{apiVersion: v1, kind: Namespace, metadata: {name: notes}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: notes}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, storageClassName: local-path, volumeName: notes-data}
status: {phase: Bound, capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce]}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: notes-data}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  storageClassName: local-path
  claimRef: {kind: PersistentVolumeClaim, namespace: notes, name: data}
  local: {path: /mnt/notes}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [attic]}]}]}}
status: {phase: Bound}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: notes, namespace: notes}
spec:
  selector: {matchLabels: {app: notes}}
  template:
    metadata: {labels: {app: notes}}
    spec:
      containers: [{name: main, image: "example.org/notes:1", volumeMounts: [{name: data, mountPath: /data}]}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
{apiVersion: v1, kind: Namespace, metadata: {name: graphs}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: graphs}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, storageClassName: local-path, volumeName: graphs-data}
status: {phase: Bound, capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce]}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: graphs-data}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  storageClassName: local-path
  claimRef: {kind: PersistentVolumeClaim, namespace: graphs, name: data}
  local: {path: /mnt/graphs}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [cellar]}]}]}}
status: {phase: Bound}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: graphs, namespace: graphs}
spec:
  selector: {matchLabels: {app: graphs}}
  template:
    metadata: {labels: {app: graphs}}
    spec:
      containers: [{name: main, image: "example.org/graphs:1", volumeMounts: [{name: data, mountPath: /data}]}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
