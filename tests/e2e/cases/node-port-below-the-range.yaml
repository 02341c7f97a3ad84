# An app with a node port that only a wider `--service-node-port-range` allows.
apiVersion: v1
kind: Namespace
metadata: {name: flows}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: flows, namespace: flows}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: flows, namespace: flows}
spec:
  replicas: 1
  selector: {matchLabels: {app: flows}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: flows}}
    spec:
      containers:
      - name: web
        image: registry.example/flows:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: flows}}]
---
apiVersion: v1
kind: Service
metadata: {name: flows, namespace: flows}
spec: {type: NodePort, selector: {app: flows}, ports: [{name: http, port: 80, targetPort: 8080, nodePort: 5678}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: flows, namespace: flows}
spec:
  rules:
  - host: flows.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: flows, port: {number: 80}}}}]}
