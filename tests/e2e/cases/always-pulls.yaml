# An app with each kind of workload. Its images have `:latest` or no tag, so their policy is Always.
apiVersion: v1
kind: Namespace
metadata: {name: diary}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: diary, namespace: diary}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: diary, namespace: diary, labels: {app.kubernetes.io/instance: diary}}
spec:
  replicas: 1
  selector: {matchLabels: {app: diary}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: diary}}
    spec:
      initContainers: [{name: prepare, image: busybox, command: ["true"]}]
      containers:
      - name: web
        image: registry.example/diary:latest
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/diary.db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: diary}}]
---
apiVersion: v1
kind: Service
metadata: {name: diary, namespace: diary}
spec: {selector: {app: diary}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: diary, namespace: diary}
spec:
  rules:
  - host: diary.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: diary, port: {number: 80}}}}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: diary-index, namespace: diary, labels: {app.kubernetes.io/instance: diary}}
spec:
  replicas: 2
  serviceName: diary-index
  selector: {matchLabels: {app: diary-index}}
  template:
    metadata: {labels: {app: diary-index}}
    spec:
      containers: [{name: main, image: "registry.example/diary-index"}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: diary-agent, namespace: diary, labels: {app.kubernetes.io/instance: diary}}
spec:
  selector: {matchLabels: {app: diary-agent}}
  template:
    metadata: {labels: {app: diary-agent}}
    spec:
      containers: [{name: main, image: "registry.example/diary-agent"}]
