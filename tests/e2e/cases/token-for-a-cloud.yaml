# An app that logs in at a cloud provider with a token that its cluster signs.
apiVersion: v1
kind: Namespace
metadata: {name: uploads}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: uploads, namespace: uploads}
spec:
  selector: {matchLabels: {app: uploads}}
  template:
    metadata: {labels: {app: uploads}}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
        volumeMounts: [{name: login, mountPath: /login}]
      volumes:
      - {name: login, projected: {sources: [{serviceAccountToken: {path: token, audience: 'https://sts.example.org/pools/home'}}]}}
---
apiVersion: v1
kind: Service
metadata: {name: uploads, namespace: uploads}
spec: {selector: {app: uploads}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: uploads, namespace: uploads}
spec:
  rules:
  - host: uploads.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: uploads, port: {number: 80}}}}]}
