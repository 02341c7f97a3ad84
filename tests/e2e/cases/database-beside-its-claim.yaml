# The claim of PostgreSQL is mounted at another path than its data folder, so the database lives in the container. Nobody has noticed, because the
# container has never been replaced.
apiVersion: v1
kind: Namespace
metadata: {name: recipes}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: recipes-db, namespace: recipes}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: recipes-db, namespace: recipes}
spec:
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: recipes-db}
  template:
    metadata:
      labels: {app: recipes-db}
    spec:
      containers:
      - name: postgres
        image: postgres:15
        env:
        - {name: POSTGRES_USER, value: recipes}
        - {name: POSTGRES_PASSWORD, value: example}
        - {name: POSTGRES_DB, value: recipes}
        ports:
        - {containerPort: 5432}
        readinessProbe:
          exec:
            command: [pg_isready, -h, 127.0.0.1]
          periodSeconds: 3
          timeoutSeconds: 5
        volumeMounts:
        - {name: data, mountPath: /var/lib/postgres/data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: recipes-db}
---
apiVersion: v1
kind: Service
metadata: {name: recipes-db, namespace: recipes}
spec:
  selector: {app: recipes-db}
  ports:
  - {name: main, port: 5432, targetPort: 5432}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: recipes, namespace: recipes}
spec:
  selector:
    matchLabels: {app: recipes}
  template:
    metadata:
      labels: {app: recipes}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        - {name: DATABASE_URL, value: 'postgres://recipes:example@recipes-db/recipes'}
        - {name: READY, value: db}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 3
          timeoutSeconds: 5
---
apiVersion: v1
kind: Service
metadata: {name: recipes, namespace: recipes}
spec:
  selector: {app: recipes}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: recipes, namespace: recipes}
spec:
  rules:
  - host: recipes.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: recipes
            port: {number: 80}
