# A CA, a wildcard certificate of no app that Reflector would distribute, and a store.
{apiVersion: cert-manager.io/v1, kind: ClusterIssuer, metadata: {name: selfsigned}, spec: {selfSigned: {}}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: home-ca, namespace: cert-manager}
spec: {isCA: true, commonName: Home CA, secretName: home-ca, duration: 87600h, privateKey: {algorithm: ECDSA, size: 256}, issuerRef: {kind: ClusterIssuer, name: selfsigned}}
---
{apiVersion: cert-manager.io/v1, kind: ClusterIssuer, metadata: {name: home-ca}, spec: {ca: {secretName: home-ca}}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: certs}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: lab-tls, namespace: certs}
spec:
  secretName: lab-tls
  dnsNames: ['*.lab.home.arpa']
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {kind: ClusterIssuer, name: home-ca}
  secretTemplate: {annotations: {reflector.v1.k8s.emberstack.com/reflection-allowed: 'true', reflector.v1.k8s.emberstack.com/reflection-auto-enabled: 'true', reflector.v1.k8s.emberstack.com/reflection-auto-namespaces: diary}}
---
{apiVersion: external-secrets.io/v1, kind: ClusterSecretStore, metadata: {name: store}, spec: {provider: {fake: {data: [{key: mail, value: first}]}}}}
