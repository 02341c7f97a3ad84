# GET / shows the sealed password as `says`. The test commits the SealedSecret, and creates the mirror lab-tls.
{apiVersion: v1, kind: Namespace, metadata: {name: diary}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: diary, namespace: diary}
spec:
  selector: {matchLabels: {app: diary}}
  template:
    metadata: {labels: {app: diary}}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SAYS, valueFrom: {secretKeyRef: {name: diary, key: password}}}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 5, timeoutSeconds: 20}
        volumeMounts: [{name: wildcard, mountPath: /wildcard}]
      volumes: [{name: wildcard, secret: {secretName: lab-tls, optional: true}}]
---
apiVersion: v1
kind: Service
metadata: {name: diary, namespace: diary}
spec: {selector: {app: diary}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: diary, namespace: diary, annotations: {cert-manager.io/cluster-issuer: home-ca, cert-manager.io/private-key-algorithm: ECDSA}}
spec:
  tls: [{hosts: [diary.home.arpa], secretName: diary-tls}]
  rules:
  - host: diary.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: diary, port: {number: 80}}}}]}
---
# The app's own CA, whose Secret no Pod reads.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: diary-ca, namespace: diary}
spec: {isCA: true, commonName: Diary CA, secretName: diary-ca, privateKey: {algorithm: ECDSA, size: 256}, issuerRef: {kind: ClusterIssuer, name: selfsigned}}
---
{apiVersion: cert-manager.io/v1, kind: Issuer, metadata: {name: diary-ca, namespace: diary}, spec: {ca: {secretName: diary-ca}}}
