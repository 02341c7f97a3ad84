# An app and a Kubernetes operator that the owner can leave use the same secret store.
{apiVersion: v1, kind: Namespace, metadata: {name: external-secrets}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: vpn}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: notes}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: external-secrets, namespace: external-secrets}
spec: {selector: {matchLabels: {app: eso}}, template: {metadata: {labels: {app: eso}}, spec: {containers: [{name: main, image: 'ghcr.io/external-secrets/external-secrets:v2.1.0'}]}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: vault-login, namespace: external-secrets}, stringData: {token: invented}}
---
apiVersion: external-secrets.io/v1
kind: ClusterSecretStore
metadata: {name: safe}
spec: {provider: {vault: {server: 'https://safe.example.org', auth: {tokenSecretRef: {name: vault-login, namespace: external-secrets, key: token}}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: tailscale-operator, namespace: vpn}
spec: {selector: {matchLabels: {app: operator}}, template: {metadata: {labels: {app: operator}}, spec: {containers: [{name: main, image: 'tailscale/k8s-operator:v1.90.0', envFrom: [{secretRef: {name: vpn-key}}]}]}}}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: vpn-key, namespace: vpn}
spec: {secretStoreRef: {kind: ClusterSecretStore, name: safe}, target: {name: vpn-key}, dataFrom: [{extract: {key: vpn}}]}
---
apiVersion: v1
kind: Secret
metadata: {name: vpn-key, namespace: vpn, ownerReferences: [{apiVersion: external-secrets.io/v1, kind: ExternalSecret, name: vpn-key, controller: true}]}
stringData: {KEY: invented}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: notes, namespace: notes}
spec: {selector: {matchLabels: {app: notes}}, template: {metadata: {labels: {app: notes}}, spec: {containers: [{name: main, image: 'example.org/notes:1', envFrom: [{secretRef: {name: notes}}]}]}}}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: notes, namespace: notes}
spec: {secretStoreRef: {kind: ClusterSecretStore, name: safe}, target: {name: notes}, dataFrom: [{extract: {key: notes}}]}
---
apiVersion: v1
kind: Secret
metadata: {name: notes, namespace: notes, ownerReferences: [{apiVersion: external-secrets.io/v1, kind: ExternalSecret, name: notes, controller: true}]}
stringData: {KEY: invented}
