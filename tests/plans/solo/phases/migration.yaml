# Written by `migrate init --strategy all-at-once` for the home `solo` of the lab, with all values decided.
schema: portkey.dev/v1
name: solo
timezone: Etc/UTC # of all times in this plan

source:
  kind: k3s
  gitops: flux
  ingress: traefik
  volumes: local-path

target:
  kind: talos
  gitops: flux
  ingress: traefik
  volumes: local-path
  vip: 192.168.1.99 # must differ from the address of K3s
  pods: 10.44.0.0/16 # must differ from K3s; it cannot be changed later
  services: 10.45.0.0/16
  talos: v1.12.3
  kubernetes: v1.35.0
  machines: # what each Talos machine gets; a node can have its own values
    installer: factory.talos.dev/metal-installer/abc:v1.12.3
    gateway: 192.168.1.1
    nameserver: 192.168.1.1

all-at-once: # all apps are down until all machines run Talos
  outage: 8h
  exports: rest:http://192.168.1.5:8000/home

accept-losses:
  - node/solo:addresses:kube-system/traefik # this plan gives Traefik an IP address of the pool
  - phase/1-all-at-once:missing:Secret/global-secrets/global-secrets # nothing uses it, and this plan has no `copy-platform`

etcd-snapshots: ~/solo-etcd-snapshots # on your machine; contains secrets

# VMs of Proxmox VE? Add `proxmox` to your settings, and run `migrate init --replan`.
# Other machines: Talos replaces K3s on their disk, unless you add `install-disk: /dev/NAME` with another disk. K3s then stays for a rollback.
nodes: # in the order of their conversion
  solo: { mac: "bc:24:11:6b:5f:35", becomes: controlplane } # server without etcd
