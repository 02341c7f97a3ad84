# An app that acts on the world from its first moment to its last: it calls a server in the network, and writes to the app notes.
# Each call and a file in its volume name its namespace. Its second container ignores SIGTERM.
apiVersion: v1
kind: Namespace
metadata: {name: herald}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: herald, namespace: herald}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: herald, namespace: herald}
data:
  call.sh: |
    touch /data/ran-in-$NAMESPACE
    send() { timeout 1 bash -c 'printf "$1\r\n\r\n" >/dev/tcp/${0/://}' "$@" & }
    send 192.168.1.1:8099 "GET /$NAMESPACE HTTP/1.0"
    send notes.notes:80 "POST / HTTP/1.0\r\nRequest-Id: $NAMESPACE-$RANDOM$RANDOM"
    sleep 0.5
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: herald, namespace: herald}
spec:
  selector: {matchLabels: {app: herald}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: herald}}
    spec:
      terminationGracePeriodSeconds: 2
      initContainers:
      - name: greet
        image: registry.example/herald:1
        command: [bash, /scripts/call.sh]
        env: &namespace [{name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}]
        volumeMounts: &mounts [{name: data, mountPath: /data}, {name: scripts, mountPath: /scripts}]
      containers:
      - name: web
        image: registry.example/herald:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: *mounts
      - name: bot
        image: registry.example/herald:1
        command: [bash, -c, "while true; do . /scripts/call.sh; done"]
        env: *namespace
        volumeMounts: *mounts
      volumes:
      - {name: data, persistentVolumeClaim: {claimName: herald}}
      - {name: scripts, configMap: {name: herald}}
---
apiVersion: v1
kind: Service
metadata: {name: herald, namespace: herald}
spec: {selector: {app: herald}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: herald, namespace: herald}
spec:
  rules:
  - host: herald.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: herald, port: {number: 80}}}}]}
