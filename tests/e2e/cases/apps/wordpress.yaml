# Apache serves each file in the claim of WordPress. Neither workload has a probe.
apiVersion: v1
kind: Namespace
metadata: {name: wordpress}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: wordpress, namespace: wordpress}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: mariadb, namespace: wordpress}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: v1
kind: Secret
metadata: {name: mariadb, namespace: wordpress}
stringData: {password: only-for-this-test}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: mariadb, namespace: wordpress}
spec:
  replicas: 1
  selector: {matchLabels: {app: mariadb}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: mariadb}}
    spec:
      containers:
      - name: mariadb
        image: mariadb:10.11
        env: [{name: MARIADB_ROOT_PASSWORD_FILE, value: /secret/password}, {name: MARIADB_DATABASE, value: wordpress}]
        ports: [{containerPort: 3306}]
        volumeMounts: [{name: data, mountPath: /var/lib/mysql}, {name: secret, mountPath: /secret}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: mariadb}}, {name: secret, secret: {secretName: mariadb}}]
---
apiVersion: v1
kind: Service
metadata: {name: mariadb, namespace: wordpress}
spec: {clusterIP: None, selector: {app: mariadb}, ports: [{port: 3306}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: wordpress, namespace: wordpress}
spec:
  replicas: 1
  selector: {matchLabels: {app: wordpress}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: wordpress}}
    spec:
      containers:
      - name: wordpress
        image: wordpress:6.1-apache
        env:
        - {name: WORDPRESS_DB_HOST, value: mariadb}
        - {name: WORDPRESS_DB_NAME, value: wordpress}
        - {name: WORDPRESS_DB_USER, value: root}
        - {name: WORDPRESS_DB_PASSWORD, valueFrom: {secretKeyRef: {name: mariadb, key: password}}}
        ports: [{containerPort: 80}]
        volumeMounts: [{name: html, mountPath: /var/www/html}]
      volumes: [{name: html, persistentVolumeClaim: {claimName: wordpress}}]
---
apiVersion: v1
kind: Service
metadata: {name: wordpress, namespace: wordpress}
spec: {selector: {app: wordpress}, ports: [{port: 80}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: wordpress, namespace: wordpress}
spec:
  rules:
  - host: blog.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: wordpress, port: {number: 80}}}}]}
