# PostgreSQL, MariaDB with its password in a file, and a job that dumps. The users reach both servers at node ports.
apiVersion: v1
kind: Namespace
metadata: {name: records}
---
apiVersion: v1
kind: Secret
metadata: {name: passwords, namespace: records}
stringData: {password: example}
---
apiVersion: v1
kind: Service
metadata: {name: postgres, namespace: records}
spec: {type: NodePort, selector: {app: postgres}, ports: [{name: postgres, port: 5432, nodePort: 30432}]}
---
apiVersion: v1
kind: Service
metadata: {name: mariadb, namespace: records}
spec: {type: NodePort, selector: {app: mariadb}, ports: [{name: mariadb, port: 3306, nodePort: 30306}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres, namespace: records, labels: {app.kubernetes.io/part-of: records}}
spec:
  serviceName: postgres
  selector: {matchLabels: {app: postgres}}
  template:
    metadata: {labels: {app: postgres}}
    spec:
      containers:
      - name: postgres
        image: postgres:15
        env: [{name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: passwords, key: password}}}]
        readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 1}
        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: mariadb, namespace: records, labels: {app.kubernetes.io/part-of: records}}
spec:
  serviceName: mariadb
  selector: {matchLabels: {app: mariadb}}
  template:
    metadata: {labels: {app: mariadb}}
    spec:
      containers:
      - name: mariadb
        image: mariadb:10.11
        env: [{name: MARIADB_ROOT_PASSWORD_FILE, value: /passwords/password}]
        readinessProbe: {tcpSocket: {port: 3306}, periodSeconds: 1}
        volumeMounts: [{name: data, mountPath: /var/lib/mysql}, {name: passwords, mountPath: /passwords}]
      volumes: [{name: passwords, secret: {secretName: passwords}}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly, namespace: records, labels: {app.kubernetes.io/part-of: records}}
spec:
  schedule: "0 3 29 2 *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
          - {name: dump, image: "postgres:15", command: [pg_dumpall, --host=postgres], volumeMounts: [{name: dumps, mountPath: /dumps}]}
          volumes: [{name: dumps, emptyDir: {}}]
