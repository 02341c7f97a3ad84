# The portkey cluster before its move, with all apps and with the commits that `migrate init` asks for. Talos does not exist yet.
like: portkey-start
apps-of: portkey-apps
name: portkey-start-apps

clusters:
  source:
    namespaces: [actions-runner-controller]
    nodes: {metal0: {labels: null}}
    platform:
      cert-manager: {deployment: cert-manager/cert-manager, image: "quay.io/jetstack/cert-manager-controller:v1.19.3"}
      csi-driver-nfs: {daemonset: nfs-csi/csi-nfs-node, image: "registry.k8s.io/sig-storage/nfsplugin:v4.13.0"}
      intel-device-plugins-gpu: {daemonset: intel-gpu/intel-gpu-plugin, image: "intel/intel-gpu-plugin:0.34.1", labels: {app: intel-gpu-plugin}}
      kube-prometheus-stack: {deployment: monitoring-system/operator, image: "quay.io/prometheus-operator/prometheus-operator:v0.82.2"}
      mariadb-operator: {deployment: mariadb-operator/mariadb-operator, image: "ghcr.io/mariadb-operator/mariadb-operator:0.38.1"}
      gha-runner-scale-set-controller:
        deployment: actions-runner-controller/actions-runner-controller
        image: ghcr.io/actions/gha-runner-scale-set-controller:0.13.1
        labels: {app.kubernetes.io/instance: actions-runner-controller}

apps:
  zigbee2mqtt: {node-selector: null}

charts:
  system/metrics-server: null                # K3s has its own
  system/rook-ceph: {privileged: null}
