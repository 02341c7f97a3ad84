# Two machines of K3s and a StorageClass, for every case.
apiVersion: v1
kind: Node
metadata:
  name: node0
  labels: {kubernetes.io/hostname: node0, node-role.kubernetes.io/control-plane: 'true', node-role.kubernetes.io/etcd: 'true'}
status:
  addresses:
  - {type: InternalIP, address: 192.168.1.10}
  conditions:
  - {type: Ready, status: 'True'}
  nodeInfo: {kubeletVersion: v1.33.4+k3s1}
---
apiVersion: v1
kind: Node
metadata:
  name: node1
  labels: {kubernetes.io/hostname: node1}
status:
  addresses:
  - {type: InternalIP, address: 192.168.1.11}
  conditions:
  - {type: Ready, status: 'True'}
  nodeInfo: {kubeletVersion: v1.33.4+k3s1}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: longhorn}
provisioner: driver.longhorn.io
