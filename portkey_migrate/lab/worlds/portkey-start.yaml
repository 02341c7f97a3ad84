# The beginning of the migration: Talos does not exist yet, K3s runs on metal0, metal1 and metal2, and all apps run there. The VM of metal3 does not
# exist. The target's nodes, objects and components come from its bootstrap and from what is installed on it.
like: portkey-k3s
name: portkey-start
clusters:
  source:
    daemonsets: {kured: {annotations: null}} # it may reboot machines until somebody pauses it
    external-dns: null                       # it would have to move as an app before K3s can end, as in portkey-start-apps
    platform:                                # by chart: what the apps need of it, for a plan that copies the platform
      argo-cd: {deployment: argocd/argocd-server, image: "quay.io/argoproj/argocd:v3.2.0"}
      external-secrets: {deployment: external-secrets/external-secrets, image: "ghcr.io/external-secrets/external-secrets:v0.20.4"}
      ingress-nginx: {deployment: ingress-nginx/ingress-nginx-controller, image: "registry.k8s.io/ingress-nginx/controller:v1.14.3"}
      snapshot-controller: {deployment: kube-system/snapshot-controller, image: "registry.k8s.io/sig-storage/snapshot-controller:v8.4.0"}
      volsync: {deployment: volsync-system/volsync, image: "quay.io/backube/volsync:0.14.0"}
    platform-in-git: [system/rook-ceph]
proxmox: {106: {snapshots: null}}            # the operator has deleted old snapshots, which would keep the K3s disk in use

# Charts in the operator's checkout of https://github.com/fahdr/portkey. `privileged`: the chart contains its own Namespace, whose Pods may use the host.
charts:
  system/kubelet-csr-approver: {dependencies: {kubelet-csr-approver: 1.2.12}}
  system/rook-ceph:
    dependencies: {rook-ceph: v1.19.1, rook-ceph-cluster: v1.19.1}
    privileged: true
    values: {rook-ceph-cluster: {cephClusterSpec: {external: {enable: true}}}}
    templates:
      cephfs: {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: ceph-filesystem}, provisioner: rook-ceph.cephfs.csi.ceph.com}
      snapshots:
        apiVersion: snapshot.storage.k8s.io/v1
        kind: VolumeSnapshotClass
        metadata: {name: ceph-block, annotations: {snapshot.storage.kubernetes.io/is-default-class: "true"}}
        driver: rook-ceph.rbd.csi.ceph.com
        deletionPolicy: Delete
  system/nfs-csi:
    dependencies: {csi-driver-nfs: 4.13.0}
    privileged: true
    values: {csi-driver-nfs: {storageClass: {create: true, name: nfs-csi, reclaimPolicy: Retain, parameters: {server: 192.168.0.41, share: /nfs/k8s}}}}
  platform/external-secrets: {dependencies: {external-secrets: 0.20.4}}
  system/cert-manager:
    dependencies: {cert-manager: v1.19.3}
    values: {cert-manager: {installCRDs: true}}
    templates: {clusterissuer: {apiVersion: cert-manager.io/v1, kind: ClusterIssuer, metadata: {name: letsencrypt-prod}, spec: {acme: {}}}}
  system/ingress-nginx: {dependencies: {ingress-nginx: 4.14.3}}
  system/metrics-server: {dependencies: {metrics-server: 3.12.2}}
  platform/intel-gpu:
    dependencies: {intel-device-plugins-operator: 0.34.1, node-feature-discovery: 0.18.3, intel-device-plugins-gpu: 0.34.1}
    privileged: true
  system/kured: {dependencies: {kured: 5.11.0}, privileged: true}
  system/monitoring-system: {dependencies: {kube-prometheus-stack: 72.9.1}, privileged: true}
  platform/volsync: {dependencies: {volsync: 0.14.0}}
  sites/mariadb-operator: {dependencies: {mariadb-operator-crds: 0.38.1, mariadb-operator: 0.38.1}}
  system/actions-runner-controller: {dependencies: {gha-runner-scale-set-controller: 0.13.1}}
  bootstrap/argocd: {dependencies: {argo-cd: 9.4.1}}
