# A Prometheus, and what its operator makes of it. The test sets the owner of the StatefulSet, and passes the replicas on.
apiVersion: v1
kind: Namespace
metadata: {name: metrics}
---
apiVersion: monitoring.coreos.com/v1
kind: Prometheus
metadata: {name: main, namespace: metrics}
spec: {replicas: 0}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: prometheus-main, namespace: metrics}
spec:
  replicas: 0
  selector:
    matchLabels: &labels {app.kubernetes.io/name: prometheus, app.kubernetes.io/instance: main}
  template:
    metadata: {labels: *labels}
    spec:
      containers:
      - name: prometheus
        image: registry.example/metrics:1
        ports: [{name: web, containerPort: 8080}]
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/history}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: db, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: db}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: prometheus, namespace: metrics}
spec:
  selector: {app.kubernetes.io/name: prometheus, app.kubernetes.io/instance: main}
  ports: [{port: 80, targetPort: web}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: prometheus, namespace: metrics}
spec:
  rules:
  - host: metrics.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: prometheus, port: {number: 80}}}}]}
