# An app with two volumes of local-path, and an image that no other case has.
apiVersion: v1
kind: Namespace
metadata: {name: album}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: index, namespace: album}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: pictures, namespace: album}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: album, namespace: album}
spec:
  replicas: 1
  selector: {matchLabels: {app: album}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: album}}
    spec:
      containers:
      - name: web
        image: registry.example/album:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /index/album.db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: index, mountPath: /index}, {name: pictures, mountPath: /pictures}]
      volumes:
      - {name: index, persistentVolumeClaim: {claimName: index}}
      - {name: pictures, persistentVolumeClaim: {claimName: pictures}}
---
apiVersion: v1
kind: Service
metadata: {name: album, namespace: album}
spec: {selector: {app: album}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: album, namespace: album}
spec:
  rules:
  - host: album.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: album, port: {number: 80}}}}]}
