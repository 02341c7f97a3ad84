# An app with a ScaledObject. The test does what KEDA would do.
apiVersion: v1
kind: Namespace
metadata: {name: jobs}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: jobs, namespace: jobs}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: jobs, namespace: jobs}
spec:
  selector:
    matchLabels: {app: jobs}
  template:
    metadata:
      labels: {app: jobs}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        - {name: FILE, value: /data/ids}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 3
          timeoutSeconds: 5
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: jobs}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: jobs, namespace: jobs}
spec:
  scaleTargetRef: {name: jobs}
  minReplicaCount: 1
  maxReplicaCount: 1
---
apiVersion: v1
kind: Service
metadata: {name: jobs, namespace: jobs}
spec:
  selector: {app: jobs}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: jobs, namespace: jobs}
spec:
  rules:
  - host: jobs.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: jobs
            port: {number: 80}
