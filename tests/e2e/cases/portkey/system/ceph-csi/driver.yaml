# Its Pods do nothing. site/ceph.py does their work on a cluster that has them.
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: rbd.csi.ceph.com}
spec: {attachRequired: true}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: csi-rbdplugin, namespace: ceph-csi}
spec:
  selector: {matchLabels: {app: csi-rbdplugin}}
  template:
    metadata: {labels: {app: csi-rbdplugin}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: csi-rbdplugin
        image: quay.io/cephcsi/cephcsi:v3.15.0
        command: [sleep, inf]
        volumeMounts: [{name: socket-dir, mountPath: /csi}]
      volumes: [{name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/rbd.csi.ceph.com, type: DirectoryOrCreate}}]
