# yaml-language-server: $schema=../docs/plan.schema.json
# What a person decides about each app. What an app is made of is read live when it moves, and never written here.
defaults:
  outage: 5m
  soak: 48h
  at-once: { prepare: 4, cutover: 1 }

apps:
  # ---- without data of their own ----
  speedtest:
    method: stateless
    http: /
    tell: "Nothing to notice; a running measurement may have to be started again."
  pairdrop:
    method: stateless
    tell: "Reload the page if two devices no longer see each other."
  excalidraw:
    method: stateless
    tell: "Drawings live in your browser; nothing to notice."
  homepage:
    method: stateless
    tell: "Nothing to notice."
  dex:
    method: stateless
    needs: { app/kanidm: protected } # it signs people in through it
    tell: "You may be asked to sign in once more."
  grafana:
    method: stateless
    tell: "You may be asked to sign in once more."
  loki:
    method: stateless
    tell: "Old log lines may be missing for a moment."

  # ---- one volume, the same image on both sides ----
  actualbudget: # called stateless in the documents; it has a volume and no backup
    method: handover
    tell: "The budget cannot be opened for about 3 minutes; changes on a phone are sent afterwards."
  esphome:
    method: handover
    tell: "The dashboard is away for about 3 minutes; devices go on working."
  navidrome: # and /nfs/plex, read only
    method: handover
    tell: "Music stops for about 3 minutes."
  grocy:
    method: handover
    tell: "The pantry list is away for about 3 minutes."
  babybuddy:
    method: handover
    tell: "Write it down on paper for about 3 minutes."
  paperless:
    method: handover
    tell: "Documents cannot be opened or scanned in for about 3 minutes."
  ollama:
    method: handover
    members: [ollama, ollama-ui]
    outage: 10m # a model is read anew before it answers
    tell: "The assistant is away for about 5 minutes."
  kanidm:
    method: handover
    window: Tue 19:00-23:00
    tell: "Nobody can sign in anew for about 3 minutes; who is signed in stays so."
  zot:
    method: handover
    tell: "Images cannot be pulled or pushed for about 3 minutes."
  vaultwarden:
    method: handover
    outage: 3m
    soak: 7d
    window: Sat 14:00-18:00
    http: /alive
    silent-node: blocklist # a frozen node is shut out of Ceph instead of waited for
    needs: { task/vm-snapshots: done }
    tell: "Passwords stay readable in the phone app; saving waits about 3 minutes."
  home-automation: # the house; zigbee2mqtt is bound to the dongle
    method: handover
    members: [mosquitto, zigbee2mqtt, homeassistant] # they stop the other way round
    outage: 20m
    soak: 7d
    window: Mon-Fri 10:00-16:00
    http: /manifest.json
    needs: { task/vm-snapshots: done, task/prepare-zigbee-mapping: done }
    tell: "Switches on the wall work; the app and automations are away for about 15 minutes."

  # ---- files on NFS that both sides reach ----
  jellyfin: # one tree, one unit: each writes where the others read
    method: shared
    members: [jellyfin, transmission, prowlarr, radarr, sonarr, lidarr, jellyseerr, rdtclient]
    outage: 10m
    tell: "Films and downloads pause for about 5 minutes."
  nextcloud:
    method: shared
    outage: 10m
    tell: "Files cannot be synchronised for about 5 minutes; changes wait on your device."

  # ---- a database beside its files ----
  immich: # the database and the library are one unit
    method: database
    members: [immich-server, immich-machine-learning]
    outage: 10m
    soak: 7d
    window: Sat 09:00-12:00, Sun 09:00-12:00
    http: /api/server/ping
    needs: { task/vm-snapshots: done }
    tell: "Photos cannot be opened for about 10 minutes; new ones stay on the phone until then."
  case10: # WordPress and three MariaDB; the operator is suspended before anything is scaled
    method: database
    members: [mariadb, wordpress]
    outage: 10m
    window: Tue 19:00-23:00
    tell: "The site is away for about 10 minutes."

  # ---- exactly one cluster may run it ----
  global-secrets:
    method: singleton
    needs: { app/vaultwarden: committed }
  renovate:
    method: singleton
  k8s-runners:
    method: singleton
  zerotier:
    method: singleton
    tell: "Remote access breaks for a minute and comes back."
  monitoring-system:
    method: singleton
  external-dns:
    method: singleton
  cloudflared:
    method: singleton
    window: Tue 19:00-23:00
    tell: "From outside nothing answers for about a minute."
