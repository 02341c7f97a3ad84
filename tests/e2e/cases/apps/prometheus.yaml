# Prometheus scrapes itself, and the Pods with an annotation that it finds through the API server. Its first probe comes after 30 s.
apiVersion: v1
kind: Namespace
metadata: {name: prometheus}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: prometheus, namespace: prometheus}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: prometheus}
rules: [{apiGroups: [""], resources: [pods], verbs: [get, list, watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: prometheus}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: prometheus}
subjects: [{kind: ServiceAccount, name: prometheus, namespace: prometheus}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: prometheus, namespace: prometheus}
data:
  prometheus.yml: |
    global: {scrape_interval: 5s}
    scrape_configs:
    - job_name: prometheus
      static_configs: [{targets: ["localhost:9090"]}]
    - job_name: pods
      kubernetes_sd_configs: [{role: pod}]
      relabel_configs: [{action: keep, source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scrape], regex: "true"}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: prometheus, namespace: prometheus}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: prometheus, namespace: prometheus}
spec:
  replicas: 1
  selector: {matchLabels: {app: prometheus}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: prometheus}}
    spec:
      securityContext: {fsGroup: 65534}
      serviceAccountName: prometheus
      containers:
      - name: prometheus
        image: prom/prometheus:v2.34.0
        ports: [{name: http, containerPort: 9090}]
        readinessProbe: {httpGet: {path: /-/ready, port: http}, initialDelaySeconds: 30, periodSeconds: 5, timeoutSeconds: 5}
        volumeMounts: [{name: data, mountPath: /prometheus}, {name: config, mountPath: /etc/prometheus}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: prometheus}}, {name: config, configMap: {name: prometheus}}]
---
apiVersion: v1
kind: Service
metadata: {name: prometheus, namespace: prometheus}
spec: {selector: {app: prometheus}, ports: [{name: http, port: 9090, targetPort: http}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: prometheus, namespace: prometheus}
spec:
  rules:
  - host: prometheus.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: prometheus, port: {number: 9090}}}}]}
