# An app and its PostgreSQL, whose password is in a Secret.
apiVersion: v1
kind: Namespace
metadata: {name: wiki}
---
apiVersion: v1
kind: Secret
metadata: {name: db, namespace: wiki}
stringData: {password: first-example}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: wiki, namespace: wiki}
spec:
  selector:
    matchLabels: {app: wiki}
  template:
    metadata:
      labels: {app: wiki}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        - {name: DATABASE_URL, value: 'postgres://postgres@db/app'}
        - {name: READY, value: db}  # as docs/reference/traffic.md#limits-of-the-wait asks of a web server with a database
        - name: PGPASSWORD
          valueFrom:
            secretKeyRef: {name: db, key: password}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 3
          timeoutSeconds: 5
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: wiki}
spec:
  serviceName: db
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 1Gi}
  selector:
    matchLabels: {app: db}
  template:
    metadata:
      labels: {app: db}
    spec:
      containers:
      - name: postgres
        image: postgres:15
        env:
        - name: POSTGRES_PASSWORD
          valueFrom:
            secretKeyRef: {name: db, key: password}
        - {name: POSTGRES_DB, value: app}
        readinessProbe:
          tcpSocket: {port: 5432}
          periodSeconds: 3
        volumeMounts:
        - {name: data, mountPath: /var/lib/postgresql/data}
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: wiki}
spec:
  selector: {app: db}
  ports:
  - {name: pg, port: 5432}
---
apiVersion: v1
kind: Service
metadata: {name: wiki, namespace: wiki}
spec:
  selector: {app: wiki}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: wiki, namespace: wiki}
spec:
  rules:
  - host: wiki.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: wiki
            port: {number: 80}
