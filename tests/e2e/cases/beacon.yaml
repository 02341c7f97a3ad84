# A DaemonSet with data, and a Deployment of the same name that is switched off.
apiVersion: v1
kind: Namespace
metadata: {name: beacon}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: beacon, namespace: beacon}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: beacon, namespace: beacon, labels: {app.kubernetes.io/instance: beacon}}
spec:
  selector: {matchLabels: {app: beacon}}
  template:
    metadata: {labels: {app: beacon}}
    spec:
      containers:
      - name: web
        image: registry.example/beacon:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/beacon.db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: beacon}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: beacon, namespace: beacon, labels: {app.kubernetes.io/instance: beacon}}
spec:
  replicas: 0
  selector: {matchLabels: {app: console}}
  template:
    metadata: {labels: {app: console}}
    spec:
      containers: [{name: web, image: registry.example/beacon:1}]
---
apiVersion: v1
kind: Service
metadata: {name: beacon, namespace: beacon}
spec: {selector: {app: beacon}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: beacon, namespace: beacon}
spec:
  rules:
  - host: beacon.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: beacon, port: {number: 80}}}}]}
