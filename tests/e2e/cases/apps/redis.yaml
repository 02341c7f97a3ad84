# Redis saves its keys in a claim when it ends. The worker writes its results into another claim.
apiVersion: v1
kind: Namespace
metadata: {name: redis}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: redis, namespace: redis}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: results, namespace: redis}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: redis, namespace: redis}
spec:
  replicas: 1
  selector: {matchLabels: {app: redis}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: redis}}
    spec:
      containers:
      - name: redis
        image: redis:7.0
        ports: [{containerPort: 6379}]
        readinessProbe: {exec: {command: [redis-cli, ping]}, periodSeconds: 5, timeoutSeconds: 5}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: redis}}]
---
apiVersion: v1
kind: Service
metadata: {name: redis, namespace: redis}
spec: {type: NodePort, selector: {app: redis}, ports: [{port: 6379, nodePort: 30379}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker, namespace: redis}
spec:
  replicas: 1
  selector: {matchLabels: {app: worker}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: worker}}
    spec:
      containers:
      - name: worker
        image: registry.example/rq:3.1
        args: [worker, --with-scheduler, --worker-class, rq.worker.SimpleWorker, --url, "redis://redis:6379"]
        volumeMounts: [{name: results, mountPath: /results}]
      volumes: [{name: results, persistentVolumeClaim: {claimName: results}}]
