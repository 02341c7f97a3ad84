# The app selects the only machine by its name, and has no device.
apiVersion: v1
kind: Node
metadata:
  name: box
  labels: {kubernetes.io/hostname: box, node-role.kubernetes.io/control-plane: 'true', node-role.kubernetes.io/etcd: 'true'}
status:
  addresses:
  - {type: InternalIP, address: 192.168.1.10}
  allocatable: {cpu: '4', memory: 8Gi, pods: '110'}
  conditions:
  - {type: Ready, status: 'True'}
  nodeInfo: {kubeletVersion: v1.34.3+k3s1}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local-path
  annotations: {storageclass.kubernetes.io/is-default-class: 'true'}
provisioner: rancher.io/local-path
---
apiVersion: v1
kind: Namespace
metadata: {name: todo}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: todo, namespace: todo}
spec:
  selector:
    matchLabels: {app: todo}
  template:
    metadata:
      labels: {app: todo}
    spec:
      nodeSelector: {kubernetes.io/hostname: box}
      volumes:
      - name: lists
        persistentVolumeClaim: {claimName: lists}
      containers:
      - name: main
        image: registry.example/todo:1
        volumeMounts:
        - {name: lists, mountPath: /lists}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: lists, namespace: todo}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: local-path
  volumeName: todo-lists
  resources:
    requests: {storage: 1Gi}
status:
  phase: Bound
  capacity: {storage: 1Gi}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: todo-lists}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: local-path
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: todo, name: lists}
  local: {path: /srv/todo}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions:
        - key: kubernetes.io/hostname
          operator: In
          values: [box]
status: {phase: Bound}
