# The first revision of an app of tests/e2e/deployers.py. Each later one lacks a variable, a key and an annotation of the one before.
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {greeting: revision 1, until-2: "on", until-3: "on"}
---
apiVersion: v1
kind: Secret
metadata: {name: login, labels: {home.arpa/kind: login}, annotations: {home.arpa/until-2: "on", home.arpa/until-3: "on"}}
data: {TOKEN: Y2FuYXJ5LW9mLXRoZS1vd25lcg==, until-2: Y2FuYXJ5LW9mLXRoZS1vd25lcg==, until-3: Y2FuYXJ5LW9mLXRoZS1vd25lcg==}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, annotations: {home.arpa/until-2: "on", home.arpa/until-3: "on"}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: APP, annotations: {home.arpa/until-2: "on", home.arpa/until-3: "on"}}
spec:
  replicas: 1
  selector: {matchLabels: {app: APP}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: APP}}
    spec:
      terminationGracePeriodSeconds: 2
      containers:
      - name: web
        image: registry.example/owned:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SAYS, valueFrom: {configMapKeyRef: {name: settings, key: greeting}}}
        - {name: TOKEN, valueFrom: {secretKeyRef: {name: login, key: TOKEN}}}
        - {name: until-2, value: "on"}
        - {name: until-3, value: "on"}
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 2, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: v1
kind: Service
metadata: {name: APP, annotations: {home.arpa/until-2: "on", home.arpa/until-3: "on"}}
spec: {selector: {app: APP}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: APP, annotations: {home.arpa/until-2: "on", home.arpa/until-3: "on"}}
spec:
  rules:
  - host: APP.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: APP, port: {number: 80}}}}]}
