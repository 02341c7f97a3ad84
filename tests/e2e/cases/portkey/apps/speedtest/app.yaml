apiVersion: apps/v1
kind: Deployment
metadata: {name: speedtest, namespace: speedtest}
spec:
  replicas: 1
  selector: {matchLabels: {app: speedtest}}
  template:
    metadata: {labels: {app: speedtest}}
    spec:
      containers:
      - name: web
        image: registry.example/speedtest:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SAYS, value: hello}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: speedtest, namespace: speedtest}
spec: {selector: {app: speedtest}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: speedtest, namespace: speedtest}
spec:
  rules:
  - host: speedtest.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: speedtest, port: {number: 80}}}}]}
