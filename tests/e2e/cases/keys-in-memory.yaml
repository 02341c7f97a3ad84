# Two apps without a claim. `jobs` is a plain Redis. `basket` is a Valkey as charts set one up: with a password, another port and a log in an emptyDir.
apiVersion: v1
kind: Namespace
metadata: {name: jobs}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: redis, namespace: jobs}
spec:
  selector: {matchLabels: {app: redis}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: redis}}
    spec:
      containers:
      - name: redis
        image: redis:7.0
        args: [--requirepass, canary]
        readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: redis, namespace: jobs}
spec: {type: NodePort, selector: {app: redis}, ports: [{port: 6379, nodePort: 30381}]}
---
apiVersion: v1
kind: Namespace
metadata: {name: basket}
---
apiVersion: v1
kind: Secret
metadata: {name: valkey, namespace: basket}
stringData: {valkey-password: canary, queue: "redis://:canary@redis.jobs:6379"}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: valkey, namespace: basket}
spec:
  serviceName: valkey
  selector: {matchLabels: {app: valkey}}
  template:
    metadata: {labels: {app: valkey}}
    spec:
      securityContext: {runAsUser: 1001, fsGroup: 1001}
      containers:
      - name: valkey
        image: valkey/valkey:8
        command: [sh, -c, 'exec valkey-server --port 6380 --appendonly yes --save "" --requirepass "$(cat $VALKEY_PASSWORD_FILE)"']
        env: [{name: VALKEY_PASSWORD_FILE, value: /secrets/valkey-password}]
        readinessProbe: {tcpSocket: {port: 6380}, periodSeconds: 1}
        volumeMounts: [{name: valkey-data, mountPath: /data}, {name: password, mountPath: /secrets}]
      volumes: [{name: valkey-data, emptyDir: {}}, {name: password, secret: {secretName: valkey}}]
---
apiVersion: v1
kind: Service
metadata: {name: valkey, namespace: basket}
spec: {type: NodePort, selector: {app: valkey}, ports: [{port: 6380, nodePort: 30382}]}
