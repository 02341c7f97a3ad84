# One Application deploys cert-manager and trust-manager from two charts.
{apiVersion: v1, kind: Namespace, metadata: {name: argocd}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: cert-manager}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: argocd-server, namespace: argocd}
spec: {selector: {matchLabels: {app: argocd-server}}, template: {metadata: {labels: {app: argocd-server}}, spec: {containers: [{name: main, image: 'quay.io/argoproj/argocd:v3.4.3'}]}}}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: certificates, namespace: argocd}
spec:
  project: default
  destination: {server: 'https://kubernetes.default.svc', namespace: cert-manager}
  sources:
    - {repoURL: 'https://charts.example.org', chart: cert-manager, targetRevision: v1.21.0, helm: {releaseName: cert-manager}}
    - {repoURL: 'https://charts.example.org', chart: trust-manager, targetRevision: v0.24.0, helm: {releaseName: trust-manager}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cert-manager, namespace: cert-manager, annotations: {argocd.argoproj.io/tracking-id: 'certificates:apps/Deployment:cert-manager/cert-manager'}}
spec: {selector: {matchLabels: {app: cert-manager}}, template: {metadata: {labels: {app: cert-manager}}, spec: {containers: [{name: main, image: 'quay.io/jetstack/cert-manager-controller:v1.21.0'}]}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: trust-manager, namespace: cert-manager, annotations: {argocd.argoproj.io/tracking-id: 'certificates:apps/Deployment:cert-manager/trust-manager'}}
spec: {selector: {matchLabels: {app: trust-manager}}, template: {metadata: {labels: {app: trust-manager}}, spec: {containers: [{name: main, image: 'quay.io/jetstack/trust-manager:v0.24.0'}]}}}
