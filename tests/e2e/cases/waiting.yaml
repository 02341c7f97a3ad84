# With notes.yaml: a policy that admits only Traefik and some callers to notes, and a PostgreSQL that is an app of its own.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: notes, namespace: notes}
spec:
  podSelector: {matchLabels: {app: notes}}
  ingress:
  - from:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
    - {namespaceSelector: {}, podSelector: {matchLabels: {role: caller}}}
---
apiVersion: v1
kind: Namespace
metadata: {name: postgres}
---
apiVersion: v1
kind: Service
metadata: {name: postgres, namespace: postgres}
spec: {type: NodePort, selector: {app: postgres}, ports: [{name: postgres, port: 5432, nodePort: 30432}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: postgres, namespace: postgres}
spec:
  serviceName: postgres
  selector: {matchLabels: {app: postgres}}
  template:
    metadata: {labels: {app: postgres}}
    spec:
      containers:
      - name: postgres
        image: postgres:15
        env: [{name: POSTGRES_PASSWORD, value: example}, {name: POSTGRES_DB, value: calls}]
        readinessProbe: {exec: {command: [pg_isready, --host=127.0.0.1]}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
