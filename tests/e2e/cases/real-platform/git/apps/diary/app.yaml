# GET / shows the sealed password as `says`. The test commits the SealedSecret.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: diary, namespace: diary}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: diary, namespace: diary}
spec:
  selector: {matchLabels: {app: diary}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: diary}}
    spec:
      containers:
      - name: web
        image: registry.example/diary:1
        command: [/app/web.py]
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        - {name: SAYS, valueFrom: {secretKeyRef: {name: diary, key: password}}}
        - {name: SMTP, valueFrom: {secretKeyRef: {name: diary-mail, key: password}}}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}, {name: tls, mountPath: /tls}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: diary}}, {name: tls, secret: {secretName: diary-tls}}]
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
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: diary-tls, namespace: diary}
spec: {secretName: diary-tls, dnsNames: [diary.home.arpa], privateKey: {algorithm: ECDSA, size: 256}, issuerRef: {kind: ClusterIssuer, name: home-ca}}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: diary-mail, namespace: diary}
spec: {secretStoreRef: {kind: ClusterSecretStore, name: store}, data: [{secretKey: password, remoteRef: {key: mail}}]}
