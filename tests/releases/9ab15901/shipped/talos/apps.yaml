# The apps that Argo CD on Talos knows. It syncs none of them by itself: `migrate` starts each app when its turn comes, and then resumes its sync.
# Add an app here before it moves.
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: { name: apps, namespace: argocd }
spec:
  goTemplate: true
  generators:
    - list:
        elements:
          - { name: speedtest, path: apps/speedtest }
          - { name: pairdrop, path: apps/pairdrop }
          - { name: excalidraw, path: apps/excalidraw }
          - { name: homepage, path: apps/homepage }
          - { name: actualbudget, path: apps/actualbudget }
          - { name: esphome, path: apps/esphome }
          - { name: navidrome, path: apps/navidrome }
          - { name: grocy, path: apps/grocy }
          - { name: babybuddy, path: apps/babybuddy }
          - { name: paperless, path: apps/paperless }
          - { name: ollama, path: apps/ollama }
          - { name: vaultwarden, path: apps/vaultwarden }
          - { name: dex, path: platform/dex }
          - { name: grafana, path: platform/grafana }
          - { name: loki, path: platform/loki }
          - { name: kanidm, path: platform/kanidm }
          - { name: zot, path: platform/zot }
          - { name: jellyfin, path: apps/jellyfin }
          - { name: nextcloud, path: apps/nextcloud }
          - { name: immich, path: apps/immich }
          - { name: mosquitto, path: apps/mosquitto }
          - { name: zigbee2mqtt, path: apps/zigbee2mqtt }
          - { name: homeassistant, path: apps/homeassistant }
          - { name: case10, path: sites/case10 }
          - { name: global-secrets, path: platform/global-secrets }
          - { name: renovate, path: platform/renovate }
          - { name: k8s-runners, path: platform/k8s-runners }
          - { name: zerotier, path: system/zerotier }
          - { name: external-dns, path: system/external-dns }
          - { name: cloudflared, path: system/cloudflared }
  template:
    metadata: { name: "{{.name}}" }
    spec:
      project: default
      source: { repoURL: https://github.com/fahdr/portkey, targetRevision: master, path: "{{.path}}" }
      destination: { server: https://kubernetes.default.svc, namespace: "{{.name}}" }
      syncPolicy: { syncOptions: [ServerSideApply=true, CreateNamespace=true] } # no `automated`
  ignoreApplicationDifferences: [{ jsonPointers: [/spec/syncPolicy] }] # keeps what `migrate` sets
  syncPolicy: { preserveResourcesOnDeletion: true }
