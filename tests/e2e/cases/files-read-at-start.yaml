# Three real apps that read a file of their volume only when they start. The settings of ntfy name another server.
apiVersion: v1
kind: Namespace
metadata: {name: ntfy}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: ntfy}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ntfy, namespace: ntfy}
spec:
  selector: {matchLabels: {app: ntfy}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: ntfy}}
    spec:
      initContainers:
      - name: defaults
        image: binwiederhier/ntfy:v2
        command: [sh, -c, 'touch /data/server.yml']
        volumeMounts: [{name: data, mountPath: /data}]
      containers:
      - name: ntfy
        image: binwiederhier/ntfy:v2
        args: [serve, --config=/data/server.yml, --cache-file=/data/cache.db, --visitor-request-limit-burst=100000]
        env: [{name: NTFY_BASE_URL, value: "http://push.home.arpa"}, {name: NTFY_UPSTREAM_BASE_URL, value: "http://upstream.home.arpa"}]
        readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 2, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: v1
kind: Service
metadata: {name: server, namespace: ntfy}
spec: {type: NodePort, selector: {app: ntfy}, ports: [{port: 80, nodePort: 30080}]}
---
apiVersion: v1
kind: Namespace
metadata: {name: mosquitto}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: mosquitto}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: mosquitto, namespace: mosquitto}
spec:
  selector: {matchLabels: {app: mosquitto}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: mosquitto}}
    spec:
      initContainers:
      - name: defaults
        image: eclipse-mosquitto:2
        command: [sh, -c, 'cd /mosquitto/config; test -s mosquitto.conf || printf "listener 1883\nallow_anonymous true\n" >mosquitto.conf']
        volumeMounts: [{name: data, mountPath: /mosquitto/config}]
      containers:
      - name: mosquitto
        image: eclipse-mosquitto:2
        readinessProbe: {tcpSocket: {port: 1883}, periodSeconds: 2, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /mosquitto/config}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: v1
kind: Service
metadata: {name: server, namespace: mosquitto}
spec: {type: NodePort, selector: {app: mosquitto}, ports: [{port: 1883, nodePort: 30883}]}
---
apiVersion: v1
kind: Namespace
metadata: {name: redis}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: redis}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: redis, namespace: redis}
spec:
  selector: {matchLabels: {app: redis}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: redis}}
    spec:
      containers:
      - name: redis
        image: redis:7
        args: [--appendonly, "yes"]
        readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 2, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: v1
kind: Service
metadata: {name: server, namespace: redis}
spec: {type: NodePort, selector: {app: redis}, ports: [{port: 6379, nodePort: 30379}]}
