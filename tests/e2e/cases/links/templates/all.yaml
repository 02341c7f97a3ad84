apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: links, namespace: links}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: links, namespace: links}
spec:
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: links}
  template:
    metadata:
      labels: {app: links}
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
        - {name: SAYS, value: "{{ .Values.says }}"}
        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 3
          timeoutSeconds: 5
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: links}
---
apiVersion: v1
kind: Service
metadata: {name: links, namespace: links}
spec:
  selector: {app: links}
  ports:
  - {name: main, port: 80, targetPort: 8080}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: links, namespace: links}
spec:
  rules:
  - host: links.home.arpa
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: links
            port: {number: 80}
---
apiVersion: v1
kind: Secret
metadata: {name: links-key}
data:
  key: '{{ ((lookup "v1" "Secret" "links" "links-key").data).key | default (randAlphaNum 12 | b64enc) }}'
---
apiVersion: batch/v1
kind: Job
metadata:
  name: links-schema
  annotations: {helm.sh/hook: "post-install,pre-upgrade"}
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
      - {name: schema, image: "ghcr.io/home/web:1", command: ["true"]}
