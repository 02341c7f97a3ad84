# kube-proxy in the place of Cilium. Like Cilium, it reaches the API server through Talos' KubePrism.
apiVersion: v1
kind: ServiceAccount
metadata: {name: cilium, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: cilium}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:node-proxier"}
subjects: [{kind: ServiceAccount, name: cilium, namespace: kube-system}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: cilium
  namespace: kube-system
  annotations: {addresses: "{{ if (.Values.nodeIPAM).enabled }}{{ .Values.defaultLBServiceIPAM }}{{ end }}"} # for talos_cluster.py
spec:
  selector: {matchLabels: {k8s-app: cilium}}
  template:
    metadata: {labels: {k8s-app: cilium}}
    spec:
      hostNetwork: true
      serviceAccountName: cilium
      tolerations: [{operator: Exists}]
      containers:
      - name: cilium-agent
        image: quay.io/cilium/cilium-double:v{{ .Chart.Version }}
        args:
        - --conntrack-max-per-core=0
        - --conntrack-tcp-timeout-close-wait=0
        - --conntrack-tcp-timeout-established=0
        - --detect-local-mode=NodeCIDR
        - --iptables-localhost-nodeports=false
        - --oom-score-adj=0
        env:
        - {name: KUBERNETES_SERVICE_HOST, value: "{{ .Values.k8sServiceHost }}"}
        - {name: KUBERNETES_SERVICE_PORT, value: "{{ .Values.k8sServicePort }}"}
        securityContext: {capabilities: {add: [NET_ADMIN, NET_RAW]}}
