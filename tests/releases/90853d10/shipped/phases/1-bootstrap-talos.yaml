# yaml-language-server: $schema=../docs/plan.schema.json
# Week 1. Domain §2.7 and §2.8 say why in this order.
goal: Talos on metal2 and metal3, empty and healthy; K3s serves everything from metal0 and metal1
needs: { phase/0-ready: closed }

do:
  - [{ task: k3s-etcd-snapshot-offsite }, { task: k3s-reboots-held }] # kured and dnf-automatic would reboot one of two members
  - { node: metal3, to: provisioned }
  - { node: metal2, to: installed } # drained, member removed, disk kept as unused0, MAC compared
  - task: bootstrap-etcd # once, on metal2
  - task: install-cilium # nodes are not ready before it
  - task: install-csr-approver # logs and exec fail before it
  - [{ node: metal2, to: joined }, { node: metal3, to: joined }]
  - task: talos-etcd-snapshot-offsite

done-when: [k3s-etcd-has-2-of-2, talos-nodes-are-ready, addresses-have-one-owner]
soak: 24h
