# yaml-language-server: $schema=../docs/plan.schema.json
# Weeks 2 and 3. As written, the apps came before ingress, certificates and monitoring: no address answered and nothing could be judged stable.
goal: The platform runs on Talos, and the first apps have moved
needs: { phase/1-bootstrap-talos: closed }

do:
  - task: install-crds # pinned versions, established before what uses them
  - [{ task: install-rook-external }, { task: install-nfs-csi }]
  - { task: storage-carries-a-write, seen: storage-carries-a-write }
  - task: seed-global-secrets # before external-secrets: its generator writes new passwords where it finds none
  - task: install-external-secrets
  - task: seed-tls-secrets # before cert-manager: 31 certificates would be ordered anew
  - [{ task: install-cert-manager }, { task: install-ingress-nginx }, { task: install-metrics-server }, { task: install-intel-gpu }, { task: install-kured }]
  - [{ task: install-monitoring-system }, { task: install-volsync }, { task: install-mariadb-operator }, { task: install-actions-runner-controller }]
  - task: install-argocd # allow-list empty, automation off, under argocd-new
  - [{ app: speedtest }, { app: pairdrop }, { app: excalidraw }, { app: homepage }]
  - [{ app: actualbudget }, { app: esphome }, { app: navidrome }, { app: grocy }, { app: babybuddy }]

done-when: [talos-nodes-are-ready]
