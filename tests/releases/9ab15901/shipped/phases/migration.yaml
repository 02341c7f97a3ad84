# yaml-language-server: $schema=../docs/plan.schema.json
# The portkey cluster: three K3s servers on Proxmox VE become four Talos nodes. No secret and no personal path belongs here.
schema: portkey.dev/v1
name: portkey
timezone: Asia/Dubai

source:
  kind: k3s
  gitops: argocd
  ingress: ingress-nginx
  vip: 192.168.0.100
  pods: 10.0.1.0/8 # as configured today; lint warns about it
  services: 10.43.0.0/16

target:
  kind: talos
  gitops: argocd
  ingress: ingress-nginx
  uid: pending # the journal stores it when you confirm the clusters
  vip: 192.168.0.99 # must differ from the address of K3s
  takes-over-vip: 192.168.0.100 # `migrate finish` adds the address of K3s to the control planes
  pods: 10.44.0.0/16 # that of K3s overlaps its Services; it cannot be changed after the bootstrap
  services: 10.43.0.0/16
  talos: v1.14.1
  kubernetes: v1.35.0
  machines: # what each Talos machine gets; a node can have its own values
    iso: local:iso/talos-v1.14.1-nocloud-amd64.iso
    installer: factory.talos.dev/nocloud-installer/4b3cd373a192c8469e859b7a0cfbed3ecc3577c4a2d346a37b0aeff9cd17cdb0:v1.14.1 # with i915 and iscsi-tools
    storage: local-lvm
    disk: 50 # GiB
    gateway: 192.168.0.1
    nameserver: 192.168.0.1
    patches: [talos/all.yaml]

copy-kinds: # custom resources that move with their apps
  - Issuer.cert-manager.io # of kanidm; it is self-signed
  - ClusterSecretStore.external-secrets.io # of global-secrets

leave-behind:
  objects: # install-monitoring-system runs them on Talos; they keep no data
    - Deployment/monitoring-system/adguard-exporter
    - Deployment/monitoring-system/opnsense-exporter
    - Deployment/monitoring-system/proxmox-exporter
    - Deployment/monitoring-system/proxmox-thermal-exporter
    - Deployment/monitoring-system/proxmox-zfs-exporter

etcd-snapshots: ~/portkey-etcd-snapshots # on your machine; contains secrets
database-dumps: ~/portkey-database-dumps # on your machine

# The drain of metal1 or metal2 can restart vaultwarden at any time: its `window` is meant for its move.
nodes:
  metal0: { vm: 106, becomes: controlplane } # on Proxmox host mirkwood, with the Zigbee dongle; converted last
  metal1: { vm: 107, becomes: controlplane, restart-any-time: [vaultwarden] } # on rohan, with the last GPU of K3s
  metal2: { vm: 104, becomes: controlplane, patches: [talos/metal2.yaml], accept-waiting: [jellyfin, ollama], restart-any-time: [vaultwarden] } # on gondor; converted first. K3s then has one GPU, and both need one
  metal3: { vm: 114, becomes: worker, new: { host: rivendell, ip: 192.168.0.14, cpu: 4, memory: 10240 } }

# Open questions about this cluster. `migrate lint` repeats each one until you have checked it and deleted its line.
doubts:
  - "memory of the VMs: check that metal0 has 44000 MB, metal1 and metal2 have 27000 MB"
  - "versions: this plan has Talos v1.14.1 and Kubernetes v1.35.0; check that you want these"
  - "control-plane address: K3s has 192.168.0.100, so this plan uses 192.168.0.99 for the target"
  - "size of vaultwarden's volume: Git says 1Gi; check whether it has 5Gi"
  - "backups: no retain is set, so restic keeps only one snapshot"
  - "reclaim policy of vaultwarden's volume: the storage class ceph-block has Delete"
  - "grocy: it has a volume, so it cannot move as stateless"
  - "actualbudget, esphome and navidrome: each has a volume, and none has a backup"
  - "third phase: Talos then has 2 etcd members, and neither cluster survives the loss of one until metal0 joins"
  - "load balancer pool: 192.168.0.224/27 contains the broadcast address 192.168.0.255"
  - "loki, dex and grafana: this plan knows no volumes of theirs; check the running cluster"
  - "akri: it runs on K3s, but no workload requests its devices, so this plan does not install it on Talos"
