# An app that has a folder and a port of its node. It starts only if it reaches the address in the file `peer`, where that exists.
apiVersion: v1
kind: Namespace
metadata: {name: diary}
---
apiVersion: v1
kind: Secret
metadata: {name: diary, namespace: diary, labels: {app.kubernetes.io/instance: diary}}
stringData: {FILE: /data/ids}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: diary, namespace: diary}
spec:
  replicas: 1
  selector: {matchLabels: {app: diary}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: diary, app.kubernetes.io/instance: diary}}
    spec:
      initContainers:
      - name: peer
        image: registry.example/diary:1
        command:
        - python3
        - -c
        - import os, socket; os.path.exists("/data/peer") and socket.create_connection(open("/data/peer").read().split(":"), 5)
        volumeMounts: [{name: data, mountPath: /data}]
      containers:
      - name: web
        image: registry.example/diary:1
        env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        envFrom: [{secretRef: {name: diary}}]
        ports: [{containerPort: 8080, hostPort: 8088}]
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
