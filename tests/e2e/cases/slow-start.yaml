# Once the app has data, it needs more than five minutes to start.
apiVersion: v1
kind: Namespace
metadata: {name: forge}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: forge, namespace: forge}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: forge, namespace: forge}
spec:
  selector:
    matchLabels: {app: forge}
  template:
    metadata:
      labels: {app: forge}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command:
        - bash
        - -ec
        - |
          trap exit TERM; if [ -s /data/ids ]; then sleep 310 & wait; fi
          exec /app/web.py
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        - {name: FILE, value: /data/ids}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 3
          timeoutSeconds: 5
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: forge}
---
apiVersion: v1
kind: Service
metadata: {name: forge, namespace: forge}
spec:
  selector: {app: forge}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: forge, namespace: forge}
spec:
  rules:
  - host: forge.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: forge
            port: {number: 80}
