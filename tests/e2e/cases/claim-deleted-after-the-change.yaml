# The StorageClass makes hostPath volumes, whose missing directory the kubelet would create.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local-host-path}
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: Namespace
metadata: {name: pantry}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: pantry, namespace: pantry}
spec: {accessModes: [ReadWriteOnce], storageClassName: local-host-path, resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: pantry, namespace: pantry}
spec:
  replicas: 1
  selector: {matchLabels: {app: pantry}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: pantry}}
    spec:
      containers:
      - name: web
        image: registry.example/pantry:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: pantry}}]
---
apiVersion: v1
kind: Service
metadata: {name: pantry, namespace: pantry}
spec: {selector: {app: pantry}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: pantry, namespace: pantry}
spec:
  rules:
  - host: pantry.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: pantry, port: {number: 80}}}}]}
