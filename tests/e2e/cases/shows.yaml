# An app that is switched off, with a share of a CSI driver that neither cluster runs.
apiVersion: v1
kind: Namespace
metadata: {name: shows}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: shows}
spec:
  accessModes: [ReadWriteMany]
  capacity: {storage: 1Ti}
  csi: {driver: smb.csi.k8s.io, volumeHandle: shows, volumeAttributes: {source: //192.168.1.5/shows}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: shows, namespace: shows}
spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Ti}}, storageClassName: "", volumeName: shows}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shows, namespace: shows}
spec:
  replicas: 0
  selector: {matchLabels: {app: shows}}
  template:
    metadata: {labels: {app: shows}}
    spec:
      containers:
      - name: web
        image: registry.example/shows:1
        volumeMounts: [{name: shows, mountPath: /shows}]
      volumes: [{name: shows, persistentVolumeClaim: {claimName: shows}}]
