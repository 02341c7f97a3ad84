# GET / shows the generated key as `says`, which must never change. The ExternalSecret safe-mail follows its store.
{apiVersion: v1, kind: Namespace, metadata: {name: safe}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: safe, namespace: safe}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: safe, namespace: safe}
spec:
  selector: {matchLabels: {app: safe}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: safe}}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        - {name: SAYS, valueFrom: {secretKeyRef: {name: safe-key, key: password}}}
        - {name: SMTP, valueFrom: {secretKeyRef: {name: safe-mail, key: password}}}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 5, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: safe}}]
---
apiVersion: v1
kind: Service
metadata: {name: safe, namespace: safe}
spec: {selector: {app: safe}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: safe, namespace: safe}
spec:
  rules:
  - host: safe.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: safe, port: {number: 80}}}}]}
---
apiVersion: generators.external-secrets.io/v1alpha1
kind: Password
metadata: {name: safe-key, namespace: safe}
spec: {length: 16, symbols: 0, noUpper: false, allowRepeat: true}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: safe-key, namespace: safe}
spec:
  refreshInterval: "0"
  dataFrom: [{sourceRef: {generatorRef: {apiVersion: generators.external-secrets.io/v1alpha1, kind: Password, name: safe-key}}}]
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: safe-mail, namespace: safe}
spec: {refreshInterval: 5s, secretStoreRef: {kind: ClusterSecretStore, name: store}, data: [{secretKey: password, remoteRef: {key: mail}}]}
