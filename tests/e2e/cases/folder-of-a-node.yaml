# An app with its data in a hostPath.
{apiVersion: v1, kind: Namespace, metadata: {name: diary}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: diary, namespace: diary}
spec:
  selector: {matchLabels: {app: diary}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: diary}}
    spec:
      containers:
      - name: web
        image: registry.example/diary:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, hostPath: {path: /var/diary, type: DirectoryOrCreate}}]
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
