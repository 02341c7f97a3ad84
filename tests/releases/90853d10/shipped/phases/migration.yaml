# yaml-language-server: $schema=../docs/plan.schema.json
# The portkey cluster: three K3s servers on Proxmox VE become four Talos nodes. No secret and no personal path belongs here.
schema: portkey.dev/v1
name: portkey
timezone: Asia/Dubai

source:
  kind: k3s
  vip: 192.168.0.100
  pods: 10.0.1.0/8 # as it runs: host bits set, and the service network inside it
  services: 10.43.0.0/16

target:
  kind: talos
  uid: pending # pinned in the journal when it is first used
  vip: 192.168.0.99 # its own: two clusters on .100 would answer in turn
  pods: 10.44.0.0/16 # not the source's: a pod network is fixed at bootstrap
  services: 10.43.0.0/16
  talos: v1.12.3
  kubernetes: v1.35.0

nodes:
  metal0: { vm: 106, becomes: controlplane } # on mirkwood, with the Zigbee dongle; the last K3s server
  metal1: { vm: 107, becomes: controlplane } # on rohan
  metal2: { vm: 104, becomes: controlplane } # on gondor; converted first
  metal3: { vm: 114, becomes: worker, new: { host: rivendell, ip: 192.168.0.14, cpu: 4, memory: 10240 } }

# Where the documents disagree. Lint repeats each until somebody looked and deleted its line.
doubts:
  - "memory of metal0: 26 GB planned, 44000 MB found; metal1 and metal2: 26 GB planned, 27000 MB found"
  - "versions: Talos v1.12.3 here, v1.9.4 and v1.10.0 in other places; Kubernetes v1.35.0 here, 1.33.0 and 1.34.0 in others"
  - "control-plane address: 192.168.0.100 is written for both clusters; here the target has 192.168.0.99"
  - "volume of vaultwarden: 5Gi in the runbook, 1Gi in Git"
  - "backups: a page says that 7 days are kept; no retain is rendered, so restic keeps one snapshot"
  - "reclaim policy: a page says Retain for vaultwarden; the storage class ceph-block says Delete"
  - "grocy stands in both lists, stateless and stateful; it has a volume"
  - "actualbudget, esphome and navidrome are called stateless; each has a volume and none a backup"
  - "the third phase was written as high availability achieved: Talos has 2 etcd members then, and neither cluster outlives one until metal0 joins"
  - "pool 192.168.0.224/27 holds the broadcast address 192.168.0.255"
  - "loki, dex and grafana: no volume is written down for them; what is live decides"
