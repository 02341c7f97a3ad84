# The test commits this Application once the controllers of the app's Secrets run.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: diary, namespace: argocd}
spec:
  project: default
  source: {repoURL: "http://192.168.1.1:9791/home.git", targetRevision: main, path: apps/diary}
  destination: {server: "https://kubernetes.default.svc", namespace: diary}
  syncPolicy: {automated: {prune: true, selfHeal: true}, syncOptions: [CreateNamespace=true]}
