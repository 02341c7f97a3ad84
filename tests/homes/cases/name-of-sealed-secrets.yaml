# The controller of Sealed Secrets has the name that its chart gives it. Load it with `pantry`.
apiVersion: apps/v1
kind: Deployment
metadata: {name: sealed-secrets, namespace: kube-system, labels: {helm.sh/chart: sealed-secrets-2.18.4, app.kubernetes.io/name: sealed-secrets, app.kubernetes.io/instance: sealed-secrets}}
spec: {selector: {matchLabels: {app: sealed-secrets}}, template: {metadata: {labels: {app: sealed-secrets}}, spec: {containers: [{name: controller, image: 'bitnami/sealed-secrets-controller:0.36.1'}]}}}
---
{apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: {name: jam, namespace: pantry}, spec: {encryptedData: {KEY: invented}}}
