# The proxy starts only when the login server answers at its public name, as with OpenID Connect.
apiVersion: v1
kind: Namespace
metadata: {name: login}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: login, namespace: login}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: login, namespace: login}
spec:
  selector:
    matchLabels: {app: login}
  template:
    metadata:
      labels: {app: login}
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
        persistentVolumeClaim: {claimName: login}
---
apiVersion: v1
kind: Service
metadata: {name: login, namespace: login}
spec:
  selector: {app: login}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: login-proxy, namespace: login}
spec:
  selector:
    matchLabels: {app: login-proxy}
  template:
    metadata:
      labels: {app: login-proxy}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command:
        - bash
        - -ec
        - |
          trap exit TERM; until python3 -c "import urllib.request as web; web.urlopen('$ISSUER', timeout=3)"; do sleep 2; done
          exec /app/web.py
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        - {name: ISSUER, value: 'http://login.home.arpa/'}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 3
          timeoutSeconds: 5
---
apiVersion: v1
kind: Service
metadata: {name: login-proxy, namespace: login}
spec:
  selector: {app: login-proxy}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: login, namespace: login}
spec:
  rules:
  - host: login.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: login
            port: {number: 80}
      - path: /proxy
        pathType: Prefix
        backend:
          service:
            name: login-proxy
            port: {number: 80}
