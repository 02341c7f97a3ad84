# Two important workloads that have to share a node. One has a host port and a large init container, and the quota leaves no room for more.
apiVersion: v1
kind: Namespace
metadata:
  name: pair
  labels: {pod-security.kubernetes.io/enforce: privileged}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: seats, namespace: pair}
spec:
  hard: {requests.home.arpa/seat: 3}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: pair
  namespace: pair
  labels: {app.kubernetes.io/instance: pair}
spec:
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: pair}
  template:
    metadata:
      labels: {app: pair}
    spec:
      priorityClassName: system-cluster-critical
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: pair-worker}}}
      initContainers:
      - name: prepare
        image: busybox:1
        command: ['true']
        resources:
          limits: {home.arpa/seat: 2}
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        ports:
        - {containerPort: 8080, hostPort: 18080}
        resources:
          limits: {home.arpa/seat: 1}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 3
          timeoutSeconds: 5
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: pair-worker
  namespace: pair
  labels: {app.kubernetes.io/instance: pair}
spec:
  selector:
    matchLabels: {app: pair-worker}
  template:
    metadata:
      labels: {app: pair-worker}
    spec:
      containers:
      - name: worker
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        resources:
          limits: {home.arpa/seat: 1}
---
apiVersion: v1
kind: Service
metadata: {name: pair, namespace: pair}
spec:
  selector: {app: pair}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: pair, namespace: pair}
spec:
  rules:
  - host: pair.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: pair
            port: {number: 80}
