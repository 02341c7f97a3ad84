# One server and two agents, with Longhorn and Flux.
apiVersion: v1
kind: Node
metadata:
  name: server
  labels: {kubernetes.io/hostname: server, node-role.kubernetes.io/control-plane: 'true', node-role.kubernetes.io/etcd: 'true'}
status:
  addresses:
  - {type: InternalIP, address: 192.168.1.10}
  allocatable: {cpu: '4', memory: 8Gi, pods: '110'}
  conditions:
  - {type: Ready, status: 'True'}
  nodeInfo: {kubeletVersion: v1.34.3+k3s1}
---
apiVersion: v1
kind: Node
metadata:
  name: small
  labels: {kubernetes.io/hostname: small}
status:
  addresses:
  - {type: InternalIP, address: 192.168.1.11}
  allocatable: {cpu: '4', memory: 8Gi, pods: '110'}
  conditions:
  - {type: Ready, status: 'True'}
  nodeInfo: {kubeletVersion: v1.34.3+k3s1}
---
apiVersion: v1
kind: Node
metadata:
  name: strong
  labels: {kubernetes.io/hostname: strong, home.example/gpu: 'true'}
status:
  addresses:
  - {type: InternalIP, address: 192.168.1.12}
  allocatable: {cpu: '4', memory: 8Gi, pods: '110'}
  conditions:
  - {type: Ready, status: 'True'}
  nodeInfo: {kubeletVersion: v1.34.3+k3s1}
---
apiVersion: v1
kind: Namespace
metadata: {name: longhorn-system}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: longhorn-driver-deployer, namespace: longhorn-system}
spec:
  selector:
    matchLabels: {app: longhorn-driver-deployer}
  template:
    metadata:
      labels: {app: longhorn-driver-deployer}
    spec:
      containers:
      - {name: main, image: 'longhornio/longhorn-manager:v1.10.1'}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: longhorn
  annotations: {storageclass.kubernetes.io/is-default-class: 'true'}
provisioner: driver.longhorn.io
---
apiVersion: v1
kind: Namespace
metadata: {name: flux-system}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: kustomize-controller, namespace: flux-system}
spec:
  selector:
    matchLabels: {app: kustomize-controller}
  template:
    metadata:
      labels: {app: kustomize-controller}
    spec:
      containers:
      - {name: main, image: 'ghcr.io/fluxcd/kustomize-controller:v1.7.0'}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: home, namespace: flux-system}
spec: {url: 'https://git.example/home', interval: 1m}
