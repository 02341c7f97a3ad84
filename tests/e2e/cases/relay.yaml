# A DaemonSet with data, and a Deployment of the same name that is switched off.
apiVersion: v1
kind: Namespace
metadata: {name: relay}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: relay, namespace: relay}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: relay, namespace: relay, labels: {app.kubernetes.io/instance: relay}}
spec:
  selector: {matchLabels: {app: relay}}
  template:
    metadata: {labels: {app: relay}}
    spec:
      containers:
      - name: web
        image: registry.example/relay:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/relay.db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: relay}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: relay, namespace: relay, labels: {app.kubernetes.io/instance: relay}}
spec:
  replicas: 0
  selector: {matchLabels: {app: console}}
  template:
    metadata: {labels: {app: console}}
    spec:
      containers: [{name: web, image: registry.example/relay:1}]
---
apiVersion: v1
kind: Service
metadata: {name: relay, namespace: relay}
spec: {selector: {app: relay}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: relay, namespace: relay}
spec:
  rules:
  - host: relay.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: relay, port: {number: 80}}}}]}
