# The owner has added a zone to the Corefile of K3s itself, and not to coredns-custom.
apiVersion: apps/v1
kind: Deployment
metadata: {name: coredns, namespace: kube-system}
spec:
  selector: {matchLabels: {k8s-app: kube-dns}}
  template:
    metadata: {labels: {k8s-app: kube-dns}}
    spec: {containers: [{name: coredns, image: 'rancher/mirrored-coredns-coredns:1.13.1'}], volumes: [{name: config, configMap: {name: coredns}}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns, namespace: kube-system, annotations: {objectset.rio.cattle.io/owner-name: coredns}}
data:
  Corefile: |
    shed.arpa {
        forward . 192.0.2.53
    }
    .:53 {
        kubernetes cluster.local
        forward . /etc/resolv.conf
    }
