# A Job has prepared the schema once. The init container of the app asks the API server until that Job has succeeded, as many charts do.
apiVersion: v1
kind: Namespace
metadata: {name: tickets}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: tickets, namespace: tickets}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: tickets, namespace: tickets}
rules:
- apiGroups: [batch]
  resources: [jobs]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: tickets, namespace: tickets}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: tickets}
subjects:
- {kind: ServiceAccount, name: tickets, namespace: tickets}
---
apiVersion: batch/v1
kind: Job
metadata: {name: tickets-schema, namespace: tickets}
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: schema
        image: ghcr.io/home/web:1
        command: ['true']
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: tickets, namespace: tickets}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: tickets, namespace: tickets}
spec:
  selector:
    matchLabels: {app: tickets}
  template:
    metadata:
      labels: {app: tickets}
    spec:
      serviceAccountName: tickets
      initContainers:
      - name: wait-for-schema
        image: ghcr.io/home/web:1
        command:
        - python3
        - -c
        - |
          import contextlib, json, ssl, sys, time, urllib.request
          account = "/var/run/secrets/kubernetes.io/serviceaccount/"
          url = "https://kubernetes.default.svc/apis/batch/v1/namespaces/tickets/jobs/" + sys.argv[2]
          request = urllib.request.Request(url, headers={"Authorization": "Bearer " + open(account + "token").read()})
          tls = ssl.create_default_context(cafile=account + "ca.crt")
          tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
          while True:
              with contextlib.suppress(OSError):
                  if json.load(urllib.request.urlopen(request, timeout=5, context=tls))["status"].get("succeeded"):
                      break
              time.sleep(2)
        args: [job, tickets-schema]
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
        persistentVolumeClaim: {claimName: tickets}
---
apiVersion: v1
kind: Service
metadata: {name: tickets, namespace: tickets}
spec:
  selector: {app: tickets}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: tickets, namespace: tickets}
spec:
  rules:
  - host: tickets.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: tickets
            port: {number: 80}
