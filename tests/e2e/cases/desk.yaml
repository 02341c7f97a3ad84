# An app with data behind a login of Traefik. `/call` needs a server on the operator's computer, as another app would need its database.
apiVersion: v1
kind: Namespace
metadata: {name: desk}
---
apiVersion: v1
kind: Secret
metadata: {name: users, namespace: desk}
stringData: {users: "anna:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ="}  # the password is `secret`
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: login, namespace: desk}
spec: {basicAuth: {secret: users}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: desk, namespace: desk}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: desk, namespace: desk}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: desk}}
  template:
    metadata: {labels: {app: desk}}
    spec:
      containers:
      - name: web
        image: registry.example/desk:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        - {name: CALL, value: "http://192.168.1.1:8471/"}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: desk}}]
---
apiVersion: v1
kind: Service
metadata: {name: desk, namespace: desk}
spec: {selector: {app: desk}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: desk
  namespace: desk
  annotations: {traefik.ingress.kubernetes.io/router.middlewares: desk-login@kubernetescrd}
spec:
  rules:
  - host: desk.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: desk, port: {number: 80}}}}]}
