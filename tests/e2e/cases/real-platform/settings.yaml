# A CA and a store, which the owner has applied by hand.
{apiVersion: cert-manager.io/v1, kind: ClusterIssuer, metadata: {name: selfsigned}, spec: {selfSigned: {}}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: home-ca, namespace: cert-manager}
spec: {isCA: true, commonName: Home CA, secretName: home-ca, duration: 87600h, privateKey: {algorithm: ECDSA, size: 256}, issuerRef: {kind: ClusterIssuer, name: selfsigned}}
---
{apiVersion: cert-manager.io/v1, kind: ClusterIssuer, metadata: {name: home-ca}, spec: {ca: {secretName: home-ca}}}
---
{apiVersion: external-secrets.io/v1, kind: ClusterSecretStore, metadata: {name: store}, spec: {provider: {fake: {data: [{key: mail, value: of-the-store}]}}}}
