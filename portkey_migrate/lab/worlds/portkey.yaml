# The portkey cluster after the commits of phase/0-ready, with the apps that can be moved so far. It is written from facts about the cluster
# (https://github.com/fahdr/portkey), never from the plan, because it judges the plan. K3s runs on metal0 and metal1, Talos on metal2 and metal3.
name: portkey
domain: themainfreak.com
dns: {"*.themainfreak.com": 192.168.0.224}   # OPNsense/AdGuard; external-dns writes Cloudflare's zone, not this one

clusters:
  source:
    version: v1.33.4+k3s1
    system: Fedora Linux 39 (Server Edition)
    ingress: 192.168.0.224
    nodes:
      metal0: {ip: 192.168.0.11, cpu: "4", memory: 44000Mi}
      metal1: {ip: 192.168.0.12, cpu: "4", memory: 27000Mi}
    storage-class: ceph-block
    external-dns: {owner: portkey}
    argocd:
      revision: k3s-frozen                   # frozen, so that commits for Talos do not reach K3s (facts/argo-cd#frozen-revision)
      tolerates: [/spec/syncPolicy]          # ignoreApplicationDifferences: sync stays paused (facts/argo-cd#changes-to-generated-applications)
      automated: {prune: true, selfHeal: true}
      apps: all                              # an Application for each folder
      preserve: true
  target:
    version: v1.35.0
    system: Talos (v1.12.3)
    ingress: 192.168.0.160
    storage-class: ceph-block
    nodes:
      metal2: {ip: 192.168.0.13, cpu: "4", memory: 27000Mi}
      metal3: {ip: 192.168.0.14, cpu: "4", memory: 10240Mi}
    argocd:
      revision: master
      tolerates: [/spec/syncPolicy]
      automated: null                        # sync is off until `migrate` resumes it
      apps: [speedtest, pairdrop, excalidraw, vaultwarden]
      preserve: true
      tried: true                            # a dry run left fields in operationState, which become part of the next operation

# The digest of each tag in the registry.
images:
  ghcr.io/librespeed/speedtest:5.4.1: sha256:2f1d9c2a7a4e0f6f0f6c5a1a2b7f8c3d4e5f60718293a4b5c6d7e8f90a1b2c3d
  ghcr.io/schlagmichdoch/pairdrop:v1.11.2: sha256:8b7a6c5d4e3f2019182736455463728190a0b0c0d0e0f0011223344556677889
  docker.io/excalidraw/excalidraw:v0.18.0: sha256:13579bdf02468ace13579bdf02468ace13579bdf02468ace13579bdf02468ace

  ghcr.io/dani-garcia/vaultwarden:1.34.3: sha256:84fd8a47f58d79a1ad824c27be0a9492750c0fa5216b35c749863093bfa3c3d7

# The VMs of the nodes, by id. The API is at pve.lab:8006.
proxmox:
  106: {name: metal0, host: mirkwood, snapshots: {before-fedora-39: 410}}
  107: {name: metal1, host: rohan}
  104: {name: metal2, host: gondor}
  114: {name: metal3, host: rivendell}

storage: {history-days: 9}                   # how long the restic repositories have been written to

# Folders of the repository, each rendered by app-template (it writes `replicas: 1`, see facts/argo-cd#self-heal).
apps:
  speedtest:
    host: speedtest.themainfreak.com
    image: ghcr.io/librespeed/speedtest:5.4.1@sha256:2f1d9c2a7a4e0f6f0f6c5a1a2b7f8c3d4e5f60718293a4b5c6d7e8f90a1b2c3d
    port: 8080
    config: {MODE: standalone, TITLE: Speedtest}
    secret: [STATS_PASSWORD]
    answers: {/: <title>Speedtest</title>, /backend/empty.php: ""}
    users: {period: 1.0, path: /}
  pairdrop:
    host: drop.themainfreak.com
    image: ghcr.io/schlagmichdoch/pairdrop:v1.11.2@sha256:8b7a6c5d4e3f2019182736455463728190a0b0c0d0e0f0011223344556677889
    port: 3000
    config: {RATE_LIMIT: "1"}
    answers: {/: <title>PairDrop</title>}
    users: {period: 5.0, path: /}
  excalidraw:
    host: draw.themainfreak.com
    image: docker.io/excalidraw/excalidraw:v0.18.0@sha256:13579bdf02468ace13579bdf02468ace13579bdf02468ace13579bdf02468ace
    port: 8080
    answers: {/: <title>Excalidraw</title>}
    users: {period: 5.0, path: /}
  vaultwarden:
    host: vaultwarden.themainfreak.com
    image: ghcr.io/dani-garcia/vaultwarden:1.34.3@sha256:84fd8a47f58d79a1ad824c27be0a9492750c0fa5216b35c749863093bfa3c3d7
    port: 8080
    strategy: Recreate
    config: {DOMAIN: "https://vaultwarden.themainfreak.com", SIGNUPS_ALLOWED: "false", DATA_FOLDER: /config}
    secret: [ADMIN_TOKEN, SMTP_PASSWORD]
    volume: {claim: vaultwarden, size: 1Gi, class: ceph-block, mount: /config, options: "Prune=false,Delete=false"}
    budget: {minAvailable: 1}                # with one replica, an eviction is never allowed; a scale does not check it
    backup: {schedule: "0 */6 * * *", repository: /repository/vaultwarden, retain: {daily: 7, weekly: 4, last: "3"}}
    restore: {capacity: 1Gi}
    answers: {/: <title>Vaultwarden Web</title>, /alive: '"2026-01-10T13:30:00.000000Z"'}
    users: {period: 0.5, path: /alive, writes: true}

# The apps of each revision, with their differences from above.
git:
  k3s-frozen: {speedtest: {}, pairdrop: {}, excalidraw: {}, vaultwarden: {}}
  master:
    speedtest: {}
    pairdrop: {}
    excalidraw: {}
    vaultwarden:                             # its own repository, and no automatic restore (facts/volsync#restores-happen-once)
      backup: {repository: /repository/vaultwarden-talos}
      restore: false
