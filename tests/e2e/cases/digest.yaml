# An app without data. It has a node selector, an ExternalName Service, and a registry login on the ServiceAccount `default`. Its namespace
# refuses very small Pods. The test adds the login, and starts the app then.
apiVersion: v1
kind: Namespace
metadata: {name: digest}
---
apiVersion: v1
kind: Secret
metadata: {name: registry-login, namespace: digest}
type: kubernetes.io/dockerconfigjson
stringData: {.dockerconfigjson: '{"auths": {"registry.home.arpa": {"username": "example", "password": "example"}}}'}
---
apiVersion: v1
kind: LimitRange
metadata: {name: least, namespace: digest}
spec:
  limits:
  - {type: Container, min: {memory: 16Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: nas, namespace: digest}
spec: {type: ExternalName, externalName: nas.home.arpa}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: digest, namespace: digest}
spec:
  replicas: 0
  selector:
    matchLabels: {app: digest}
  template:
    metadata:
      labels: {app: digest}
    spec:
      nodeSelector: {disk: fast}
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 1
          timeoutSeconds: 5
---
apiVersion: v1
kind: Service
metadata: {name: digest, namespace: digest}
spec:
  selector: {app: digest}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: digest, namespace: digest}
spec:
  rules:
  - host: digest.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: digest
            port: {number: 80}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: send, namespace: digest}
spec:
  schedule: 0 0 29 2 *
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: job
            image: busybox:1.35
            command: [sh, -c, echo the mail is sent]
