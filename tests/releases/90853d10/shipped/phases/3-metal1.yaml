# yaml-language-server: $schema=../docs/plan.schema.json
# Week 3. Not "HA achieved": from here until metal0 joins, neither cluster outlives the loss of a member. Keep it short.
goal: metal1 serves Talos; K3s is metal0 alone
needs: { phase/2-platform-and-first-apps: closed }

do:
  - [{ task: k3s-etcd-snapshot-before-metal1 }, { task: talos-etcd-snapshot-before-metal1 }]
  - { node: metal1, to: joined } # leadership to metal0 first; removed before stopped: at 2 members the other order loses quorum

done-when: [k3s-etcd-has-1-of-1, talos-nodes-are-ready]
