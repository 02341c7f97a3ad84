# The test commits the chart and its file of values.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: external-secrets, namespace: argocd}
spec:
  project: default
  source: {repoURL: "http://192.168.1.1:9791/home.git", targetRevision: main, path: charts/external-secrets, helm: {valueFiles: [home.yaml]}}
  destination: {server: "https://kubernetes.default.svc", namespace: external-secrets}
  syncPolicy: {automated: {prune: true, selfHeal: true}, syncOptions: [CreateNamespace=true, ServerSideApply=true]}
