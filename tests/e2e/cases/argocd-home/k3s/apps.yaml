apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: apps, namespace: argocd}
spec:
  goTemplate: true
  generators: [{git: {repoURL: "http://192.168.1.1:9791/home.git", revision: main, directories: [{path: apps/*}]}}]
  ignoreApplicationDifferences: [{jsonPointers: [/spec/syncPolicy]}]
  template:
    metadata: {name: "{{.path.basename}}"}
    spec:
      project: home
      source: {repoURL: "http://192.168.1.1:9791/home.git", targetRevision: main, path: "{{.path.path}}"}
      destination: {server: "https://kubernetes.default.svc", namespace: "{{.path.basename}}"}
      syncPolicy: {automated: {prune: true, selfHeal: true}, syncOptions: [CreateNamespace=true, ServerSideApply=true]}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: wiki, namespace: argocd, finalizers: [resources-finalizer.argocd.argoproj.io]}
spec:
  project: home
  source:
    repoURL: http://192.168.1.1:9791/home.git
    targetRevision: main
    path: charts/wiki
    helm: {parameters: [{name: token, value: canary-of-helm-values}]}
  destination: {name: in-cluster, namespace: wiki}
  syncPolicy: {automated: {prune: true, selfHeal: true}, syncOptions: [CreateNamespace=true]}
