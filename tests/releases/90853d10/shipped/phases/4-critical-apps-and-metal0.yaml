# yaml-language-server: $schema=../docs/plan.schema.json
# Week 4. The ingress address, the tunnel and the names go before metal0: every request of people comes in through the source until then.
goal: Everything serves from Talos, and metal0 is its third control plane
needs: { phase/3-metal1: closed }

do:
  - app: kanidm # who signs people in goes first
  - [{ app: dex }, { app: zot }, { app: grafana }, { app: loki }]
  - [{ app: paperless }, { app: ollama }, { app: nextcloud }, { app: case10 }]
  - [{ app: jellyfin }, { app: immich }]
  - task: prepare-zigbee-mapping # the dongle follows its app from metal0 to metal2, not metal0's conversion
  - task: first-moves-went-well
    ask: "Vaultwarden, Immich and the house come next. Did the first moves go as you wanted?"
  - app: vaultwarden # after every app whose secrets come from it
  - app: home-automation
  - app: global-secrets # its generator asks vaultwarden; while that is down it would invent passwords
  - [{ app: renovate }, { app: k8s-runners }, { app: zerotier }, { app: monitoring-system }]
  - app: external-dns
  - app: cloudflared # one tunnel, one cluster
  - task: move-ingress-address # .224 to the target: a second pool and Service first, then the old one goes
  - task: k3s-may-end
    ask: "With metal0 the source ends, and every way back to it. Is every app as you want it?"
  - { node: metal0, to: joined }

done-when: [talos-etcd-has-3-of-3, talos-nodes-are-ready, addresses-have-one-owner]
soak: 7d
