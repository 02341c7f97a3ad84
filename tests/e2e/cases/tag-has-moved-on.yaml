# The app marks its data with its version, and refuses the data of a newer one. Its init container has an image of its own.
apiVersion: v1
kind: Namespace
metadata: {name: wifi}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: wifi, namespace: wifi}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: wifi, namespace: wifi}
spec:
  replicas: 1
  selector: {matchLabels: {app: wifi}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: wifi}}
    spec:
      initContainers:
      - {name: convert, image: "registry.example/wifi-tools:5", command: [sh, -c, "true"]}
      containers:
      - name: web
        image: registry.example/wifi:5.13
        command:
        - sh
        - -c
        - |
          have=${PATCH:-1}; last=$(cat /data/last-version 2>/dev/null || echo 0)
          if [ "$last" -gt "$have" ]; then echo "The data is of version 5.13.$last, and this is 5.13.$have"; exit 1; fi
          echo "$have" >/data/last-version; exec /app/web.py
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: wifi}}]
---
apiVersion: v1
kind: Service
metadata: {name: wifi, namespace: wifi}
spec: {selector: {app: wifi}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: wifi, namespace: wifi}
spec:
  rules:
  - host: wifi.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: wifi, port: {number: 80}}}}]}
