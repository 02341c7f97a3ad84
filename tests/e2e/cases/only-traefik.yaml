# The app of blog.yaml admits only the namespace of Traefik. It needs `enforced_policies`.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: only-traefik, namespace: blog}
spec:
  podSelector: {}
  ingress:
  - from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}}]
