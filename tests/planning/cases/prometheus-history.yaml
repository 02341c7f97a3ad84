apiVersion: v1
kind: Namespace
metadata: {name: metrics}
---
apiVersion: monitoring.coreos.com/v1
kind: Prometheus
metadata: {name: main, namespace: metrics}
spec: {replicas: 1}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: prometheus-main
  namespace: metrics
  ownerReferences:
  - {apiVersion: monitoring.coreos.com/v1, kind: Prometheus, name: main, controller: true}
spec:
  selector:
    matchLabels: {app: prometheus-main}
  template:
    metadata:
      labels: {app: prometheus-main}
    spec:
      containers:
      - name: main
        image: quay.io/prometheus/prometheus:v3
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: history}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: history, namespace: metrics}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
  volumeName: metrics-history
status: {phase: Bound}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: metrics-history}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {kind: PersistentVolumeClaim, namespace: metrics, name: history}
  csi: {driver: driver.longhorn.io, volumeHandle: history}
status: {phase: Bound}
