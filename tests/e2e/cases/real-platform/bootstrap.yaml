# What the owner has applied to K3s by hand. The root leaves a paused sync of its Applications alone.
apiVersion: v1
kind: Secret
metadata: {name: home, namespace: argocd, labels: {argocd.argoproj.io/secret-type: repository}}
stringData: {url: "http://192.168.1.1:9791/home.git", username: argocd, password: canary-password-of-git}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: root, namespace: argocd}
spec:
  project: default
  source: {repoURL: "http://192.168.1.1:9791/home.git", targetRevision: main, path: k3s}
  destination: {server: "https://kubernetes.default.svc", namespace: argocd}
  ignoreDifferences: [{group: argoproj.io, kind: Application, jsonPointers: [/spec/syncPolicy/automated]}]
  syncPolicy: {automated: {prune: true, selfHeal: true}, syncOptions: [RespectIgnoreDifferences=true]}
