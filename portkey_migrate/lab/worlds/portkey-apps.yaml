# The portkey cluster with all its apps, after the commits of phase/0-ready. K3s runs on metal0 and metal1, Talos on metal2 and metal3. Like
# portkey.yaml it is written from the cluster's repository (https://github.com/fahdr/portkey), never from the plan.
# The fields of an app: lab/app_facts.py and lab/worlds/chart.py.
like: portkey
name: portkey-apps
pinned: true                                 # each image is given by its digest

clusters:
  source:
    external-dns: null                       # it is one of the apps here
    namespaces: [actions-runner-controller]
    nodes:                                   # up to 10 Pods share one GPU (sharedDevNum)
      metal0: {labels: {portkey.io/zigbee: "true"}}
      metal1: {resources: {gpu.intel.com/i915: "10"}}
  target:
    namespaces: [actions-runner-controller]
    pod-security: baseline                   # of Namespaces without a label (facts/talos#pod-security)
    nodes:
      metal2: {labels: {portkey.io/zigbee: "true"}, resources: {gpu.intel.com/i915: "10"}}
    argocd:
      apps: [speedtest, pairdrop, excalidraw, vaultwarden, homepage, dex, grafana, loki, actualbudget, esphome, navidrome, grocy, babybuddy, paperless,
             ollama, kanidm, zot, mosquitto, zigbee2mqtt, homeassistant, jellyfin, nextcloud, immich,
             case10, global-secrets, renovate, k8s-runners, zerotier, monitoring-system, external-dns, cloudflared]

# The Zigbee stick, and the hosts that the resource mapping of its name knows.
usb: {zigbee: {id: "10c4:ea60", host: mirkwood, mapped: [mirkwood, gondor]}}
proxmox: {106: {config: {usb0: "host=10c4:ea60"}}}

# Apps that work only together, in the order of their start. Each is a folder of its own.
together:
  home-automation: [mosquitto, zigbee2mqtt, homeassistant]

apps:
  # ---- without data ----
  homepage:
    host: home.themainfreak.com
    image: ghcr.io/gethomepage/homepage:v1.10.1
    port: 3000
    reads-api: true                          # it lists the Ingresses of its cluster
    config: {services.yaml: "- Household: [{Grocy: {widget: {type: grocy, url: 'http://grocy.grocy.svc.cluster.local'}}}]"}
    calls: [{to: "grocy.grocy.svc.cluster.local:80"}]
    env: {HOMEPAGE_ALLOWED_HOSTS: home.themainfreak.com}
    users: {period: 5.0, path: /}
  dex:
    stack: platform
    host: dex.themainfreak.com
    image: ghcr.io/dexidp/dex:v2.44.0
    port: 5556
    reads-api: true                          # it keeps its sessions in custom resources
    secret: [KANIDM_CLIENT_ID, KANIDM_CLIENT_SECRET, GRAFANA_SSO_CLIENT_SECRET]
    users: {period: 5.0, path: /}
  grafana:
    stack: platform
    host: grafana.themainfreak.com
    image: docker.io/grafana/grafana:12.3.1
    port: 3000
    secret: [GRAFANA_SSO_CLIENT_SECRET]
    users: {period: 5.0, path: /}
  loki:
    stack: platform
    kind: StatefulSet
    image: docker.io/grafana/loki:2.9.3
    port: 3100
    port-name: http-metrics

  # ---- with volumes on Ceph ----
  actualbudget:
    host: budget.themainfreak.com
    image: docker.io/actualbudget/actual-server:26.2.0-alpine
    port: 5006
    volume: {claim: actualbudget, size: 1Gi, class: ceph-block, mount: /data, options: "Prune=false,Delete=false"}
    users: {period: 2.0, path: /, writes: true}
  esphome:
    host: esphome.themainfreak.com
    image: ghcr.io/esphome/esphome:2026.1.4
    port: 6052
    volume: {claim: esphome, size: 2Gi, class: ceph-block, mount: /config, options: "Prune=false,Delete=false"}
    users: {period: 2.0, path: /, writes: true}
  navidrome:
    host: navidrome.themainfreak.com
    image: ghcr.io/navidrome/navidrome:0.60.0
    port: 4533
    env: {ND_MUSICFOLDER: /music, ND_DATAFOLDER: /data}
    volume: {claim: navidrome, size: 1Gi, class: ceph-block, mount: /data, options: "Prune=false,Delete=false"}
    volumes: [{nfs: /nfs/plex, mount: /music, read-only: true}]
    users: {period: 2.0, path: /, writes: true}
  grocy:
    host: grocy.themainfreak.com
    image: lscr.io/linuxserver/grocy:4.5.0
    port: 80
    volume: {claim: grocy, size: 1Gi, class: ceph-block, mount: /config, options: "Prune=false,Delete=false"}
    backup: {schedule: "0 0 * * *", repository: /repository/grocy, retain: {daily: 7, weekly: 4, last: "3"}}
    restore: {capacity: 1Gi}
    users: {period: 2.0, path: /, writes: true}
  babybuddy:
    host: babybuddy.themainfreak.com
    image: lscr.io/linuxserver/babybuddy:2.7.1
    port: 8000
    volume: {claim: babybuddy, size: 1Gi, class: ceph-block, mount: /config, options: "Prune=false,Delete=false"}
    backup: {schedule: "0 0 * * *", repository: /repository/babybuddy, retain: {daily: 7, weekly: 4, last: "3"}}
    restore: {capacity: 1Gi}
    users: {period: 2.0, path: /, writes: true}
  paperless:
    host: paperless.themainfreak.com
    image: ghcr.io/paperless-ngx/paperless-ngx:2.20.6
    port: 8000
    secret: [PAPERLESS_ADMIN_PASSWORD]
    containers: {redis: {image: "docker.io/library/redis:8.4.0"}}
    volume: {claim: paperless, size: 5Gi, class: ceph-block, mount: /usr/src/paperless/data, options: "Prune=false,Delete=false"}
    backup: {schedule: "0 0 * * *", repository: /repository/paperless, retain: {daily: 7, weekly: 4, last: "3"}}
    restore: {capacity: 5Gi}
    users: {period: 2.0, path: /, writes: true}
  ollama:
    parts:
      ollama:
        host: ollama.themainfreak.com
        image: docker.io/ollama/ollama:0.15.6
        port: 11434
        requests: {cpu: 100m, memory: 1Gi, gpu.intel.com/i915: "1"}
        env: {OLLAMA_MODELS: /ollama}
        starts-in: 60                        # it loads a model before it answers
        volume: {claim: ollama, size: 10Gi, class: ceph-block, mount: /ollama, options: "Prune=false,Delete=false"}
        users: {period: 5.0, path: /, writes: true}
      ollama-ui:
        host: ai.themainfreak.com
        image: ghcr.io/open-webui/open-webui:v0.7.2
        port: 8080
        env: {OLLAMA_BASE_URL: "http://ollama:11434"}
        volume: {claim: ollama-ui, size: 2Gi, class: ceph-block, mount: /app/backend/data, options: "Prune=false,Delete=false"}
        users: {period: 2.0, path: /, writes: true}
  kanidm:
    stack: platform
    kind: StatefulSet
    host: auth.themainfreak.com
    image: docker.io/kanidm/server:1.8.5
    port: 443
    port-name: https
    ports: {ldap: 636}
    https: true
    volume: {template: data, size: 1Gi, class: ceph-block, mount: /data}
    users: {period: 2.0, path: /, writes: true}
  zot:
    stack: platform
    kind: StatefulSet
    host: registry.themainfreak.com
    image: ghcr.io/project-zot/zot:v2.1.13
    port: 5000
    volume: {claim: zot-pvc, size: 10Gi, class: ceph-block, mount: /var/lib/registry, options: "Prune=false,Delete=false"}
    users: {period: 5.0, path: /, writes: true}

  # ---- home automation ----
  mosquitto:
    host: mqtt.themainfreak.com              # the broker does not speak HTTP: its Ingress answers 502
    image: docker.io/library/eclipse-mosquitto:2.0.22
    port: 1883
    port-name: mqtt
    volume: {claim: mosquitto, size: 1Gi, class: ceph-block, mount: /mosquitto/data, options: "Prune=false,Delete=false"}
    backup: {schedule: "0 0 * * *", repository: /repository/mosquitto, retain: {daily: 7, weekly: 4, last: "3"}}
    restore: {capacity: 1Gi}
  zigbee2mqtt:
    host: z2m.themainfreak.com
    hosts: {code: {host: hass-z2m.themainfreak.com, port: 8081, users: {period: 5.0, path: /, writes: true}}}
    image: ghcr.io/koenkk/zigbee2mqtt:2.8.0
    port: 8080
    privileged: true
    device: zigbee                           # without the stick it ends with an error
    files: {/config/database.db: {'{"id":1,"type":"Coordinator"}': 1, '{"type":"Router"}': 14, '{"type":"EndDevice"}': 23}}
    node-selector: {portkey.io/zigbee: "true"}
    containers: {code: {image: "ghcr.io/coder/code-server:4.108.2", port: 8081}}
    env: {ZIGBEE2MQTT_DATA: /config, ZIGBEE2MQTT_CONFIG_MQTT_SERVER: "mqtt://mosquitto.mosquitto.svc.cluster.local:1883"}
    calls: [{to: "mosquitto.mosquitto.svc.cluster.local:1883", writes: true}]
    volume: {claim: zigbee2mqtt, size: 1Gi, class: ceph-block, mount: /config, options: "Prune=false,Delete=false"}
    backup: {schedule: "0 0 * * *", repository: /repository/zigbee2mqtt, retain: {daily: 7, weekly: 4, last: "3"}}
    restore: {capacity: 1Gi}
    users: {period: 2.0, path: /, writes: true}
  homeassistant:
    kind: StatefulSet
    host: hass.themainfreak.com
    hosts: {code: {host: hass-code.themainfreak.com, port: 8081, users: {period: 5.0, path: /, writes: true}}}
    image: ghcr.io/home-operations/home-assistant:2026.2.1
    port: 8123
    secret: [HOME_ASSISTANT_PASSWORD]
    containers: {code: {image: "ghcr.io/coder/code-server:4.108.2", port: 8081}}
    calls: [{to: "mosquitto.mosquitto.svc.cluster.local:1883", writes: true}] # its address is in the files of the claim
    volume: {claim: homeassistant, size: 5Gi, class: ceph-block, mount: /config, options: "Prune=false,Delete=false"}
    volumes: [{host-path: /run/dbus, mount: /run/dbus}]
    backup: {schedule: "0 0 * * *", repository: /repository/homeassistant, retain: {daily: 7, weekly: 4, last: "3"}}
    restore: {capacity: 5Gi}
    answers: {/: <title>Home Assistant</title>, /manifest.json: '{"name":"Home Assistant"}'}
    users: {period: 1.0, path: /manifest.json, writes: true}
    starts-in: 40                            # seconds; no source says how long

  # ---- with files on the NFS server ----
  jellyfin:                                  # all eight keep their configuration and SQLite databases in one folder
    parts:
      jellyfin:
        host: jellyfin.themainfreak.com
        image: docker.io/jellyfin/jellyfin:10.11.6
        port: 8096
        requests: {cpu: 25m, memory: 1Gi, gpu.intel.com/i915: "1"}
        volume: {nfs: /nfs/plex, mount: /config}
        users: {period: 2.0, path: /, writes: true}
      jellyfin-transmission:
        host: transmission.themainfreak.com
        image: lscr.io/linuxserver/transmission:4.1.0
        port: 9091
        volume: {nfs: /nfs/plex, mount: /downloads}
        users: {period: 5.0, path: /, writes: true}
      jellyfin-prowlarr:
        host: prowlarr.themainfreak.com
        image: lscr.io/linuxserver/prowlarr:1.37.0
        port: 9696
        volume: {nfs: /nfs/plex, mount: /config}
        users: {period: 5.0, path: /, writes: true}
      jellyfin-radarr:
        host: radarr.themainfreak.com
        image: lscr.io/linuxserver/radarr:5.28.0
        port: 7878
        volume: {nfs: /nfs/plex, mount: /config}
        users: {period: 5.0, path: /, writes: true}
      jellyfin-sonarr:
        host: sonarr.themainfreak.com
        image: lscr.io/linuxserver/sonarr:4.0.16
        port: 8989
        volume: {nfs: /nfs/plex, mount: /config}
        users: {period: 5.0, path: /, writes: true}
      jellyfin-lidarr:
        image: lscr.io/linuxserver/lidarr:2.6.4.4402-ls14
        port: 8686
        volume: {nfs: /nfs/plex, mount: /config}
      jellyfin-jellyseerr:
        host: jellyseerr.themainfreak.com
        image: docker.io/fallenbagel/jellyseerr:2.7.3
        port: 5055
        volume: {nfs: /nfs/plex, mount: /app/config}
        users: {period: 5.0, path: /, writes: true}
      jellyfin-rdtclient:
        image: docker.io/rogerfar/rdtclient:2.0.119
        port: 6500
        volume: {nfs: /nfs/plex, mount: /data/db}
  nextcloud:
    parts:
      nextcloud:
        host: nextcloud.themainfreak.com
        image: docker.io/library/nextcloud:32.0.5-apache
        port: 80
        strategy: Recreate
        secret: [NEXTCLOUD_ADMIN_PASSWORD]
        volume: {claim: nextcloud-nfs, nfs: /nfs/nextcloud, size: 500Gi, mount: /data, options: "Prune=false,Delete=false"}
        answers: {/: <title>Nextcloud</title>, /status.php: '{"installed":true}'}
        users: {period: 1.0, path: /, writes: true}
      nextcloud-cron:
        kind: CronJob
        schedule: "0 * * * *"
        image: docker.io/library/nextcloud:32.0.5-apache
        volume: {shares: nextcloud-nfs, mount: /data}

  # ---- with a database and files ----
  immich:
    parts:
      immich-server:
        host: immich.themainfreak.com
        image: ghcr.io/immich-app/immich-server:v2.5.5
        port: 2283
        secret: [DB_PASSWORD, POSTGRES_PASSWORD]
        env: {DB_HOSTNAME: localhost, DB_USERNAME: postgres, DB_DATABASE_NAME: immich, REDIS_HOSTNAME: localhost,
              IMMICH_MACHINE_LEARNING_URL: "http://immich-machine-learning:3003"}
        containers:
          redis: {image: "docker.io/valkey/valkey:8"}
          postgres: {image: "ghcr.io/immich-app/postgres:14-vectorchord0.4.3-pgvectors0.2.0", port: 5432}
        volume: {claim: immich, size: 5Gi, class: ceph-block, mount: /var/lib/postgresql/data, container: postgres, options: "Prune=false,Delete=false"}
        volumes: [{nfs: /nfs/immich, mount: /data}]
        backup: {schedule: "0 0 * * *", repository: /repository/immich, retain: {daily: 7, weekly: 4, last: "3"}}
        restore: {capacity: 5Gi}
        answers: {/: <title>Immich</title>, /api/server/ping: '{"res":"pong"}'}
        users: {period: 1.0, path: /api/server/ping, writes: true}
        rows: {public.asset: 15624, public.album: 37, public.user: 4} # each write adds one to the first table
      immich-machine-learning:
        image: ghcr.io/immich-app/immich-machine-learning:v2.5.5
        port: 3003

  case10:                                    # the MariaDB operator runs the three servers
    stack: sites
    rows: {wordpress.wp_posts: 412, wordpress.wp_users: 6}
    parts:
      wordpress:
        host: case10.themainfreak.com
        image: docker.io/library/wordpress:6.9.1-apache
        port: 80
        secret: [WORDPRESS_DB_PASSWORD]
        env: {WORDPRESS_DB_HOST: "mariadb-primary:3306"}
        calls: [{to: "mariadb-primary.case10:3306", needed: true}]
        volume: {claim: wordpress, size: 1Gi, class: ceph-block, mount: /var/www/html, options: "Prune=false,Delete=false"}
        users: {period: 2.0, path: /, writes: true}
    objects:
      - apiVersion: k8s.mariadb.com/v1alpha1
        kind: MariaDB
        metadata: {name: mariadb}
        spec: {replicas: 3, replication: {enabled: true}, image: "docker.io/library/mariadb:11.8.2", storage: {size: 1Gi, storageClassName: ceph-block}}

  # ---- only one cluster may run them ----
  global-secrets:                            # asks Vaultwarden for all passwords, and generates those that it does not get
    stack: platform
    single: {app.kubernetes.io/controller: secret-generator}
    parts:
      secret-generator:
        kind: Job
        image: docker.io/library/golang:1.25-alpine
        password-store: vaultwarden
        passwords: [dex.grafana, registry.admin, paperless.admin, home-assistant, immich, case10-mariadb, grafana-admin]
        reads-api: true
      vaultwarden-cli:
        image: ghcr.io/charlesthomas/bitwarden-cli:2025.6.1
        port: 8087
        secret: [BW_CLIENTID, BW_CLIENTSECRET, BW_PASSWORD]
  renovate:
    stack: platform
    single: true
    kind: CronJob
    schedule: "0 9 * * *"
    image: ghcr.io/renovatebot/renovate:43.0.9
    secret: [RENOVATE_TOKEN]
  k8s-runners:                               # GitHub gives each workflow to one of its runners
    stack: platform
    single: {app.kubernetes.io/component: runner}
    privileged: true                         # the runners start containers
    objects:
      - apiVersion: actions.github.com/v1alpha1
        kind: AutoscalingRunnerSet
        metadata: {name: k8s-runners}
        spec:
          githubConfigUrl: https://github.com/fahdr/portkey
          githubConfigSecret: github-app-credentials
          minRunners: 0
          maxRunners: 5
          template:
            spec:
              containers:
                - {name: runner, image: "ghcr.io/actions/actions-runner:latest"}
                - {name: dind, image: "docker.io/library/docker:dind", securityContext: {privileged: true}}
  zerotier:                                  # one member of the network, with one identity
    stack: system
    single: true
    parts:
      zerotier-router:
        image: docker.io/zerotier/zerotier:latest
        secret: [ZEROTIER_NETWORK_ID, ZEROTIER_IDENTITY_SECRET]
        volume: {host-path: /dev/net/tun, mount: /dev/net/tun}
  monitoring-system:                         # each cluster has a Prometheus, but one Alertmanager sends the alerts
    stack: system
    single: {app.kubernetes.io/name: alertmanager}
    objects:
      - apiVersion: monitoring.coreos.com/v1
        kind: Alertmanager
        metadata: {name: monitoring-system-kube-pro-alertmanager}
        spec: {replicas: 1, image: "quay.io/prometheus/alertmanager:v0.28.1"}
      - apiVersion: monitoring.coreos.com/v1
        kind: Prometheus
        metadata: {name: monitoring-system-kube-pro-prometheus}
        spec: {replicas: 1, image: "quay.io/prometheus/prometheus:v3.4.0"}
  external-dns:                              # two of them overwrite each other's records
    stack: system
    single: true
    image: registry.k8s.io/external-dns/external-dns:v0.20.0
    reads-api: true
    secret: [CF_API_TOKEN]
    args: [--source=ingress, --provider=cloudflare, --registry=txt, --txt-owner-id=portkey, --policy=upsert-only, --interval=5m,
           --annotation-filter=external-dns.alpha.kubernetes.io/exclude notin (true)]
  cloudflared:                               # the tunnel gives a request to any cluster that is connected
    stack: system
    single: true
    image: docker.io/cloudflare/cloudflared:2026.1.2
    secret: [CREDENTIALS]
    args: [tunnel, --config, /etc/cloudflared/config.yaml, run]

git:
  k3s-frozen: {case10: {}, global-secrets: {}, renovate: {}, k8s-runners: {}, zerotier: {}, monitoring-system: {}, external-dns: {}, cloudflared: {},
               homepage: {}, dex: {}, grafana: {}, loki: {}, actualbudget: {}, esphome: {}, navidrome: {}, grocy: {}, babybuddy: {}, paperless: {},
               ollama: {}, kanidm: {}, zot: {}, mosquitto: {}, zigbee2mqtt: {}, homeassistant: {}, jellyfin: {}, nextcloud: {}, immich: {}}
  master:                                    # each backup has a repository of its own, and nothing is restored automatically (`null` would mean: as above)
    homepage: {}
    dex: {}
    grafana: {}
    loki: {}
    actualbudget: {}
    esphome: {}
    navidrome: {}
    grocy: {backup: {repository: /repository/grocy-talos}, restore: false}
    babybuddy: {backup: {repository: /repository/babybuddy-talos}, restore: false}
    paperless: {backup: {repository: /repository/paperless-talos}, restore: false}
    ollama: {}
    kanidm: {}
    zot: {}
    mosquitto: {backup: {repository: /repository/mosquitto-talos}, restore: false}
    zigbee2mqtt: {backup: {repository: /repository/zigbee2mqtt-talos}, restore: false}
    homeassistant: {backup: {repository: /repository/homeassistant-talos}, restore: false}
    jellyfin: {}
    nextcloud: {}
    case10: {}
    global-secrets: {}
    renovate: {}
    k8s-runners: {}
    zerotier: {}
    monitoring-system: {}
    external-dns: {}
    cloudflared: {}
    immich: {parts: {immich-server: {backup: {repository: /repository/immich-talos}, restore: false}}}
