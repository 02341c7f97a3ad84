# With callers.yaml: the caller reaches notes only by the labels of its Pods, which a relay has only while it is active.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: caller, namespace: callers}
spec:
  podSelector: {matchLabels: {role: caller}}
  policyTypes: [Egress]
  egress:
  - to: [{namespaceSelector: {}, podSelector: {matchLabels: {app: notes}}}]
  - to: [{namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: [kube-system, postgres]}]}}]
