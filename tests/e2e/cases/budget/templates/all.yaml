# An app with data in a namespace with a quota. It has an image by tag, a PriorityClass, a ClusterRole, a long-lived token, and a finished Job
# with the labels of its Deployment.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: keep-running}
value: 1000
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: share, namespace: budget}
spec:
  hard: {requests.cpu: '2', requests.memory: 4Gi, limits.cpu: '8', limits.memory: 8Gi}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: budget, namespace: budget}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: budget}
rules:
- {apiGroups: [''], resources: [nodes], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: budget}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: budget}
subjects:
- {kind: ServiceAccount, name: budget, namespace: budget}
---
apiVersion: v1
kind: Secret
metadata:
  name: api-access
  namespace: budget
  annotations: {kubernetes.io/service-account.name: budget}
type: kubernetes.io/service-account-token
---
apiVersion: v1
kind: Secret
metadata: {name: key, namespace: budget}
stringData: {KEY: '{{ .Values.says }}'}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: budget}
data: {currency: euro, says: '{{ .Values.says }}'}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: budget, namespace: budget}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: budget, namespace: budget}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: budget}
  template:
    metadata:
      labels: {app: budget}
    spec:
      priorityClassName: keep-running
      serviceAccountName: budget
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef: {fieldPath: spec.nodeName}
        - {name: FILE, value: /data/ids}
        - {name: SAYS, value: '{{ .Values.says }}'}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 1
          timeoutSeconds: 5
        resources:
          requests: {cpu: 10m, memory: 32Mi}
          limits: {cpu: 500m, memory: 256Mi}
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: token, mountPath: /token}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: budget}
      - name: token
        secret: {secretName: api-access}
---
apiVersion: batch/v1
kind: Job
metadata: {name: schema, namespace: budget}
spec:
  template:
    metadata:
      labels: {app: budget}
    spec:
      restartPolicy: Never
      containers:
      - name: job
        image: busybox:1.35
        command: [sh, -c, echo the schema is current]
        resources:
          limits: {cpu: 100m, memory: 32Mi}
---
apiVersion: v1
kind: Service
metadata: {name: budget, namespace: budget}
spec:
  selector: {app: budget}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: budget, namespace: budget}
spec:
  rules:
  - host: budget.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: budget
            port: {number: 80}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: send, namespace: budget}
spec:
  schedule: '{{ .Values.schedule }}'
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: job
            image: busybox:1.35
            command: [sh, -c, echo the mail is sent]
            resources:
              limits: {cpu: 100m, memory: 32Mi}
