# The app keeps a lock file with its host name while it runs, removes it at a clean stop, and does not start beside that of another host.
apiVersion: v1
kind: Namespace
metadata: {name: torrents}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: torrents, namespace: torrents}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: torrents, namespace: torrents}
spec:
  replicas: 1
  selector: {matchLabels: {app: torrents}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: torrents}}
    spec:
      containers:
      - name: web
        image: registry.example/torrents:1
        command:
        - sh
        - -c
        - |
          if [ -e /data/lock ] && [ "$(cat /data/lock)" != "$HOSTNAME" ]; then echo "Could not lock the session folder, which is held by $(cat /data/lock)"; exit 1; fi
          echo "$HOSTNAME" >/data/lock
          /app/web.py & trap 'kill $!; wait; rm /data/lock; exit 0' TERM; wait
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: torrents}}]
---
apiVersion: v1
kind: Service
metadata: {name: torrents, namespace: torrents}
spec: {selector: {app: torrents}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: torrents, namespace: torrents}
spec:
  rules:
  - host: torrents.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: torrents, port: {number: 80}}}}]}
