# With any machines: an app with a volume on attic, an init container, a sidecar and a node port.
{apiVersion: v1, kind: Namespace, metadata: {name: diary}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: diary, namespace: diary}
spec: {accessModes: [ReadWriteOnce], storageClassName: local-path, resources: {requests: {storage: 1Gi}}, volumeName: diary}
status: {phase: Bound, capacity: {storage: 1Gi}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: diary}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: local-path
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: diary, name: diary}
  local: {path: /var/lib/rancher/k3s/storage/diary}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [attic]}]}]}}
status: {phase: Bound}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: diary, namespace: diary}
spec:
  selector: {matchLabels: {app: diary}}
  template:
    metadata: {labels: {app: diary}}
    spec:
      initContainers:
        - {name: setup, image: "example.org/setup:1"}
        - {name: proxy, image: "example.org/proxy:1", restartPolicy: Always}
      containers: [{name: main, image: "example.org/diary:1", volumeMounts: [{name: data, mountPath: /data}]}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: diary}}]
---
apiVersion: v1
kind: Service
metadata: {name: diary, namespace: diary}
spec: {type: NodePort, selector: {app: diary}, ports: [{port: 80, nodePort: 30080}]}
