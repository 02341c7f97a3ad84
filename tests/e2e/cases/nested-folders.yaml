# The player writes to a folder inside that of the fetcher, which mounts both.
{apiVersion: v1, kind: Namespace, metadata: {name: media}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: fetcher, namespace: media}
spec:
  selector: {matchLabels: {app: fetcher}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: fetcher}}
    spec:
      containers:
      - name: web
        image: registry.example/fetcher:1
        env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        volumeMounts: [{name: media, mountPath: /pool}, {name: new, mountPath: /new}]
      volumes:
      - {name: new, hostPath: {path: /var/media/latest}}
      - {name: media, hostPath: {path: /var/media}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: player, namespace: media}
spec:
  selector: {matchLabels: {app: player}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: player}}
    spec:
      containers:
      - name: web
        image: registry.example/player:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /films/ids}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: films, mountPath: /films}]
      volumes: [{name: films, hostPath: {path: /var/media/films, type: DirectoryOrCreate}}]
---
apiVersion: v1
kind: Service
metadata: {name: player, namespace: media}
spec: {selector: {app: player}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: player, namespace: media}
spec:
  rules:
  - host: media.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: player, port: {number: 80}}}}]}
