# An app that keeps its ids in a text file, with a worker that writes the name of its node without any request.
apiVersion: v1
kind: Namespace
metadata: {name: fetcher}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: fetcher, namespace: fetcher}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: fetcher, namespace: fetcher}
spec:
  replicas: 1
  selector: {matchLabels: {app: fetcher}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: fetcher}}
    spec:
      containers:
      - name: web
        image: registry.example/fetcher:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      - name: worker
        image: busybox:1
        command: [sh, -c, 'trap exit TERM; while :; do echo $NODE_NAME >>/data/fetched; sleep 0.5; done']
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: fetcher}}]
---
apiVersion: v1
kind: Service
metadata: {name: fetcher, namespace: fetcher}
spec: {selector: {app: fetcher}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: fetcher, namespace: fetcher}
spec:
  rules:
  - host: fetcher.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: fetcher, port: {number: 80}}}}]}
