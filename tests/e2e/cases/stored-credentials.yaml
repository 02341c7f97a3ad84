# A dashboard that mounts a kubeconfig, which the test makes. People log in with the token in the Secret `admin`.
apiVersion: v1
kind: Namespace
metadata: {name: board}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: board, namespace: board}
spec:
  selector: {matchLabels: {app: board}}
  template:
    metadata: {labels: {app: board}}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
        volumeMounts: [{name: login, mountPath: /login}]
      volumes:
      - {name: login, secret: {secretName: kubeconfig, optional: true}}
---
apiVersion: v1
kind: Service
metadata: {name: board, namespace: board}
spec: {selector: {app: board}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: board, namespace: board}
spec:
  rules:
  - host: board.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: board, port: {number: 80}}}}]}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: viewer, namespace: board}
---
apiVersion: v1
kind: Secret
metadata: {name: admin, namespace: board, annotations: {kubernetes.io/service-account.name: viewer}}
type: kubernetes.io/service-account-token
