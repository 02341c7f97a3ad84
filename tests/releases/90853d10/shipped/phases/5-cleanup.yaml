# yaml-language-server: $schema=../docs/plan.schema.json
# Weeks 4 and 5. The K3s disks (unused0 of each VM) stay to the very end: freed, the last way back is gone.
goal: One cluster, its documents true, nothing left of the other
needs: { phase/4-critical-apps-and-metal0: closed }

do:
  - task: settle-load-balancer-pool
  - task: argocd-under-its-own-name
  - [{ task: retire-vip-100 }, { task: retire-k3s-kubeconfig }]
  - task: documents-are-true
    ask: "Do CLUSTER.md, the runbook and the inventory say what runs now?"
  - task: a-week-was-quiet
    ask: "A week has gone by since metal0 joined. Was it quiet, and may the K3s disks be freed? There is no way back from that."
  - task: free-k3s-disks

soak: 7d
