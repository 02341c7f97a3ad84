# An Ingress has only the old annotation for its class. It names a chain of Middlewares in a namespace without workloads. One of them asks a login
# server, which is another app and stays on K3s.
apiVersion: v1
kind: Namespace
metadata: {name: edge-rules}
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: guarded, namespace: edge-rules}
spec:
  chain:
    middlewares:
    - {name: frames}
    - {name: login}
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: frames, namespace: edge-rules}
spec:
  headers: {frameDeny: true}
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: login, namespace: edge-rules}
spec:
  forwardAuth: {address: 'http://door.door.svc.cluster.local/verify'}
---
apiVersion: v1
kind: Namespace
metadata: {name: door}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: door, namespace: door}
spec:
  selector:
    matchLabels: {app: door}
  template:
    metadata:
      labels: {app: door}
    spec:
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
          periodSeconds: 3
          timeoutSeconds: 5
---
apiVersion: v1
kind: Service
metadata: {name: door, namespace: door}
spec:
  selector: {app: door}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: v1
kind: Namespace
metadata: {name: books}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: books, namespace: books}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: books, namespace: books}
spec:
  selector:
    matchLabels: {app: books}
  template:
    metadata:
      labels: {app: books}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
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
        persistentVolumeClaim: {claimName: books}
---
apiVersion: v1
kind: Service
metadata: {name: books, namespace: books}
spec:
  selector: {app: books}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: books
  namespace: books
  annotations: {kubernetes.io/ingress.class: traefik, traefik.ingress.kubernetes.io/router.middlewares: edge-rules-guarded@kubernetescrd}
spec:
  rules:
  - host: books.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: books
            port: {number: 80}
