# The app of pinned-to-a-node.yaml admits only the Pod network of K3s, and so Traefik. It needs `enforced_policies` and Cilium.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: only-pods, namespace: films}
spec:
  podSelector: {matchLabels: {app: films}}
  ingress:
  - from: [{ipBlock: {cidr: 10.42.0.0/16}}]
    ports: [{port: 8080}]
