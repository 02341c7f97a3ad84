# New work for cert-manager and External Secrets.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: probe-tls, namespace: default}
spec: {secretName: probe-tls, dnsNames: [probe.home.arpa], privateKey: {algorithm: ECDSA, size: 256}, issuerRef: {kind: ClusterIssuer, name: home-ca}}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: probe-mail, namespace: default}
spec: {secretStoreRef: {kind: ClusterSecretStore, name: store}, data: [{secretKey: password, remoteRef: {key: mail}}]}
