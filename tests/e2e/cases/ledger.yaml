# A StatefulSet whose claim is deleted when it is scaled to 0.
apiVersion: v1
kind: Namespace
metadata: {name: ledger}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger, namespace: ledger}
spec:
  serviceName: ledger
  selector: {matchLabels: {app: ledger}}
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      containers:
      - name: web
        image: registry.example/ledger:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/ledger.db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: ledger, namespace: ledger}
spec: {selector: {app: ledger}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: ledger, namespace: ledger}
spec:
  rules:
  - host: ledger.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: ledger, port: {number: 80}}}}]}
