# `ways` has a server for each way to set a password or a port. Each gets another number of keys. `saving` has a claim that does not get them.
apiVersion: v1
kind: Namespace
metadata: {name: ways}
---
apiVersion: v1
kind: Secret
metadata: {name: settings, namespace: ways}
stringData:
  word: canary $1 "x"
  redis.conf: |
    port 7002
    requirepass "canary two"
    rename-command CONFIG ""
  users.acl: |
    user default on >canary3 ~* &* +@all
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ways, namespace: ways}
spec:
  selector: {matchLabels: {app: ways}}
  template:
    metadata: {labels: {app: ways}}
    spec:
      initContainers:
      - name: variable
        restartPolicy: Always
        image: redis:7.0
        args: [--port, "7001", --requirepass, $(WORD)]
        env: [{name: WORD, valueFrom: {secretKeyRef: {name: settings, key: word}}}]
      - {name: wait, image: "redis:7.0", command: [sh, -c, "until redis-cli -p 7001 ping; do sleep 1; done"]}
      containers:
      - {name: file, image: "redis:7.0", args: [redis-server, /settings/redis.conf], volumeMounts: [{name: settings, mountPath: /settings}]}
      - name: acl
        image: valkey/valkey:8
        args: [--port, "7003", --aclfile, /settings/users.acl]
        volumeMounts: [{name: settings, mountPath: /settings}]
      - {name: socket, image: "redis:7.0", args: [--port, "0", --unixsocket, /data/redis.sock]}
      - name: tls
        image: redis:7.0
        args: [--port, "0", --tls-port, "7005", --tls-cert-file, /tls/tls.crt, --tls-key-file, /tls/tls.key, --tls-ca-cert-file, /tls/tls.crt]
        volumeMounts: [{name: tls, mountPath: /tls}]
      - {name: replica, image: "redis:7.0", args: [--port, "7006", --replicaof, 127.0.0.1, "7009"]}
      volumes: [{name: settings, secret: {secretName: settings}}, {name: tls, secret: {secretName: tls}}]
---
apiVersion: v1
kind: Namespace
metadata: {name: saving}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: redis, namespace: saving}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: redis, namespace: saving}
spec:
  selector: {matchLabels: {app: redis}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: redis}}
    spec:
      terminationGracePeriodSeconds: 10
      containers:
      - name: redis
        image: redis:7.0
        command: [redis-server, --save, ""]
        readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 1}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: redis}}]
