apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: certs, namespace: argocd}
spec:
  project: default
  source:
    repoURL: http://192.168.1.1:8879
    chart: cert-manager
    targetRevision: 1.2.3
    helm:
      valuesObject: {token: canary-of-helm-values, service: {port: 81}}
      parameters: [{name: service.loadBalancerIP, value: 192.168.1.60}]
  destination: {name: in-cluster, namespace: edge}
  syncPolicy: {automated: {prune: true, selfHeal: true}, syncOptions: [CreateNamespace=true]}
