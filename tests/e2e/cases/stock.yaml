# An app with PostgreSQL, whose policy admits only Traefik and the Pods with the label `may-call: stock`.
apiVersion: v1
kind: Namespace
metadata: {name: stock}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: known-callers, namespace: stock}
spec:
  podSelector: {}
  ingress:
  - from:
    - {namespaceSelector: {}, podSelector: {matchLabels: {may-call: stock}}}
    - {namespaceSelector: {}, podSelector: {matchLabels: {app.kubernetes.io/name: traefik}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: stock}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - name: postgres
        image: postgres:15
        env: [{name: POSTGRES_PASSWORD, value: example}]
        readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: stock}
spec: {clusterIP: None, selector: {app: db}, ports: [{name: postgres, port: 5432}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: stock, namespace: stock}
spec:
  selector: {matchLabels: {app: stock}}
  template:
    metadata: {labels: {app: stock}}
    spec:
      containers:
      - name: web
        image: registry.example/stock:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SAYS, value: in stock}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: stock, namespace: stock}
spec: {selector: {app: stock}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: stock, namespace: stock}
spec:
  rules:
  - host: stock.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: stock, port: {number: 80}}}}]}
---
# An app that calls it. `reports` has the address of the database in a Secret, `ledger` uses the name of its Pod, and `stranger` is not admitted.
apiVersion: v1
kind: Namespace
metadata: {name: reports}
---
apiVersion: v1
kind: Secret
metadata: {name: db, namespace: reports}
stringData: {url: "postgres://postgres:example@db.stock.svc.cluster.local/postgres"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: reports, namespace: reports}
spec:
  selector: {matchLabels: {app: reports}}
  template:
    metadata: {labels: {app: reports, may-call: stock}}
    spec:
      containers:
      - name: web
        image: registry.example/reports:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: DATABASE_URL, valueFrom: {secretKeyRef: {name: db, key: url}}}
        - {name: DRAIN, value: "3"}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: reports, namespace: reports}
spec: {selector: {app: reports}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ledger, namespace: reports}
spec:
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger, may-call: stock}}
    spec:
      containers:
      - name: web
        image: registry.example/reports:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: DATABASE_URL, value: "postgres://postgres:example@db-0.db.stock.svc.cluster.local/postgres"}
        - {name: DRAIN, value: "3"}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: ledger, namespace: reports}
spec: {selector: {app: ledger}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: stranger, namespace: reports}
spec:
  selector: {matchLabels: {app: stranger}}
  template:
    metadata: {labels: {app: stranger}}
    spec:
      containers:
      - name: web
        image: registry.example/reports:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: DRAIN, value: "3"}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: stranger, namespace: reports}
spec: {selector: {app: stranger}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: reports, namespace: reports}
spec:
  rules:
  - host: reports.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: reports, port: {number: 80}}}}]}
  - host: ledger.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: ledger, port: {number: 80}}}}]}
  - host: stranger.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: stranger, port: {number: 80}}}}]}
