# The StorageClass names each directory after its PVC and keeps it, so that a PVC that is created again finds its data.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local-by-name, annotations: {defaultVolumeType: local}}
provisioner: rancher.io/local-path
parameters: {pathPattern: "{{ .PVC.Namespace }}/{{ .PVC.Name }}"}
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Retain
---
apiVersion: v1
kind: Namespace
metadata: {name: diary}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: diary, namespace: diary}
spec: {accessModes: [ReadWriteOnce], storageClassName: local-by-name, resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: diary, namespace: diary}
spec:
  replicas: 1
  selector: {matchLabels: {app: diary}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: diary}}
    spec:
      containers:
      - name: web
        image: registry.example/diary:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: diary}}]
---
apiVersion: v1
kind: Service
metadata: {name: diary, namespace: diary}
spec: {selector: {app: diary}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: diary, namespace: diary}
spec:
  rules:
  - host: diary.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: diary, port: {number: 80}}}}]}
