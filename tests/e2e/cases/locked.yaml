# An app with data that asks for a password itself. Its Ingress has only the path /app, and it has a node port too.
apiVersion: v1
kind: Namespace
metadata: {name: locked}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: locked, namespace: locked}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: locked, namespace: locked}
spec:
  selector: {matchLabels: {app: locked}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: locked}}
    spec:
      containers:
      - name: web
        image: registry.example/locked:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        - {name: PASSWORD, value: "Basic bWU6c2VjcmV0"}
        readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: locked}}]
---
apiVersion: v1
kind: Service
metadata: {name: locked, namespace: locked}
spec: {type: NodePort, selector: {app: locked}, ports: [{name: http, port: 80, targetPort: 8080, nodePort: 30080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: locked, namespace: locked}
spec:
  rules:
  - host: locked.home.arpa
    http: {paths: [{path: /app, pathType: Prefix, backend: {service: {name: locked, port: {number: 80}}}}]}
