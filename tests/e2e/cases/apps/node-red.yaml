# Node-RED keeps its flows, and the file that they write, in one claim.
apiVersion: v1
kind: Namespace
metadata: {name: node-red}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: node-red, namespace: node-red}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: node-red, namespace: node-red}
spec:
  replicas: 1
  selector: {matchLabels: {app: node-red}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: node-red}}
    spec:
      securityContext: {fsGroup: 1000}
      containers:
      - name: node-red
        image: nodered/node-red:5.0
        ports: [{name: http, containerPort: 1880}]
        readinessProbe: {httpGet: {path: /, port: http}, timeoutSeconds: 5}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: node-red}}]
---
apiVersion: v1
kind: Service
metadata: {name: node-red, namespace: node-red}
spec: {selector: {app: node-red}, ports: [{name: http, port: 1880, targetPort: http}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: node-red, namespace: node-red}
spec:
  rules:
  - host: nodered.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: node-red, port: {number: 1880}}}}]}
