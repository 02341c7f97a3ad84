# What the owner has applied to K3s by hand: one Application for each directory.
apiVersion: v1
kind: Secret
metadata: {name: home, namespace: argocd, labels: {argocd.argoproj.io/secret-type: repository}}
stringData: {url: "http://192.168.1.1:9791/home.git", username: argocd, password: canary-password-of-git}
---
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {name: root, namespace: argocd}
spec:
  goTemplate: true
  generators: [{git: {repoURL: "http://192.168.1.1:9791/home.git", revision: main, directories: [{path: system/*}, {path: apps/*}]}}]
  template:
    metadata: {name: "{{.path.basename}}"}
    spec:
      project: default
      source: {repoURL: "http://192.168.1.1:9791/home.git", targetRevision: main, path: "{{.path.path}}"}
      destination: {name: in-cluster, namespace: "{{.path.basename}}"}
      syncPolicy: {automated: {prune: true, selfHeal: true}, syncOptions: [CreateNamespace=true, ServerSideApply=true]}
