# A replica set whose only member knows itself by the full name of its Pod.
apiVersion: v1
kind: Namespace
metadata: {name: mongodb}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: mongodb, namespace: mongodb}
spec:
  replicas: 1
  selector: {matchLabels: {app: mongodb}}
  serviceName: mongodb
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}}]
  template:
    metadata: {labels: {app: mongodb}}
    spec:
      containers:
      - name: mongodb
        image: mongo:8
        args: [--replSet, rs0, --wiredTigerCacheSizeGB, "0.25"]
        ports: [{containerPort: 27017}]
        readinessProbe: {tcpSocket: {port: 27017}, periodSeconds: 5}
        volumeMounts: [{name: data, mountPath: /data/db}]
---
apiVersion: v1
kind: Service
metadata: {name: mongodb, namespace: mongodb}
spec: {clusterIP: None, selector: {app: mongodb}, ports: [{port: 27017}]}
---
apiVersion: v1
kind: Service
metadata: {name: outside, namespace: mongodb}
spec: {type: NodePort, selector: {app: mongodb}, ports: [{port: 27017, nodePort: 30017}]}
