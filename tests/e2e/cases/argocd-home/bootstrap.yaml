# What the owner has applied to K3s by hand.
# The project is not in Git, because an ApplicationSet that comes before it waits three minutes.
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {name: home, namespace: argocd}
spec:
  sourceRepos: ["http://192.168.1.1:9791/home.git"]
  destinations: [{server: "https://kubernetes.default.svc", namespace: "*"}]
  clusterResourceWhitelist: [{group: "*", kind: Namespace}]
---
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
  syncPolicy: {automated: {prune: true, selfHeal: true}}
