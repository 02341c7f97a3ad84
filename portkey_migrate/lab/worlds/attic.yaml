# A home with Flux and K3s' own parts on one machine: Traefik, ServiceLB, local-path and SQLite, no Proxmox. A second machine runs Talos, with
# a Flux of its own.
name: attic
domain: home.arpa
dns: {"*.home.arpa": 192.168.1.10}

clusters:
  source:
    version: v1.33.4+k3s1
    system: Debian GNU/Linux 12 (bookworm)
    products: [k3s, traefik, servicelb, local-path, flux]
    flux: {path: clusters/attic, apps: [photos, blog, feeds]}
    ingress: 192.168.1.10                    # the node's own address
    nodes:
      attic: {ip: 192.168.1.10, cpu: "4", memory: 16000Mi}
  target:
    version: v1.35.0
    system: Talos (v1.12.3)
    products: [talos, traefik, metallb, local-path, flux]
    flux: {path: clusters/cellar, apps: []}  # it also takes `suspend: true`, for apps that Git lists as suspended
    ingress: 192.168.1.60
    pool: 192.168.1.60-192.168.1.69
    nodes:
      cellar: {ip: 192.168.1.20, cpu: "4", memory: 16000Mi}

# The digest of each tag in the registry.
images:
  ghcr.io/home/notes:1.4.2: sha256:1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a1a
  ghcr.io/home/photos:2.0.1: sha256:2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b2b
  ghcr.io/home/blog:0.9.0: sha256:3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c3c
  ghcr.io/home/feeds:3.1.0: sha256:4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d4d

apps:
  notes:                                     # plain manifests; a SQLite database
    host: notes.home.arpa
    image: ghcr.io/home/notes:1.4.2
    port: 8080
    strategy: Recreate
    tls: true
    volume: {size: 1Gi, class: local-path, mount: /data, files: 3, bytes: 4000000}
    answers: {/: <title>Notes</title>, /healthz: ok}
    users: {period: 0.5, path: /, writes: true}
  photos:                                    # 20,000 small files
    deployed: flux
    host: photos.home.arpa
    image: ghcr.io/home/photos:2.0.1
    port: 8080
    strategy: Recreate
    route: IngressRoute
    volume: {size: 5Gi, class: local-path, mount: /data, files: 20147, bytes: 354000000}
    answers: {/: <title>Photos</title>, /healthz: ok}
    users: {period: 1.0, path: /, writes: true, port: 80}
  blog:
    host: blog.home.arpa
    image: ghcr.io/home/blog:0.9.0
    port: 8080
    replicas: 2
    deployed: helm-release
    answers: {/: <title>Blog</title>, /healthz: ok}
    users: {period: 1.0, path: /}
  feeds:                                     # each page asks notes
    deployed: flux
    host: feeds.home.arpa
    image: ghcr.io/home/feeds:3.1.0
    port: 8080
    env: {NOTES_URL: "http://notes.notes.svc.cluster.local/"}
    calls: [{to: notes.notes.svc.cluster.local:80}]
    answers: {/: <title>Feeds</title>, /healthz: ok}
    users: {period: 2.0, path: /}
