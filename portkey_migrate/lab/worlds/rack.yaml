# A home without GitOps: manifests applied by hand and one Helm release, ingress-nginx, MetalLB, and a NAS with NFS. K3s runs on three servers with
# etcd, Talos on a fourth machine. No Proxmox.
name: rack
domain: rack.example
dns: {"*.rack.example": 10.1.0.200}

clusters:
  source:
    version: v1.33.4+k3s1
    system: Ubuntu 24.04.2 LTS
    products: [k3s, metallb, ingress-nginx, nfs]
    ingress: 10.1.0.200
    pool: 10.1.0.200-10.1.0.219
    nfs: {server: 10.1.0.5, path: /export/k8s}
    nodes:
      rack1: {ip: 10.1.0.11, cpu: "4", memory: 16000Mi}
      rack2: {ip: 10.1.0.12, cpu: "4", memory: 16000Mi}
      rack3: {ip: 10.1.0.13, cpu: "4", memory: 16000Mi}
  target:
    version: v1.35.0
    system: Talos (v1.12.3)
    products: [talos, metallb, ingress-nginx, nfs]
    ingress: 10.1.0.220
    pool: 10.1.0.220-10.1.0.239
    nfs: {server: 10.1.0.5, path: /export/talos}
    nodes:
      rack4: {ip: 10.1.0.14, cpu: "4", memory: 16000Mi}

# The digest of each tag in the registry.
images:
  ghcr.io/rack/wiki:3.2.0: sha256:5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e
  ghcr.io/rack/media:10.10.7: sha256:6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f6f
  ghcr.io/rack/status:1.23.16: sha256:7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a7a

apps:
  wiki:                                      # a folder that the provisioner has created on the NAS
    host: wiki.rack.example
    image: ghcr.io/rack/wiki:3.2.0
    port: 8080
    strategy: Recreate
    ingress-class: nginx
    tls: true
    secret: [SESSION_KEY]
    volume: {size: 2Gi, class: nfs-client, mount: /data, files: 900, bytes: 120000000}
    answers: {/: <title>Wiki</title>, /healthz: ok}
    users: {period: 1.0, path: /, writes: true}
  media:                                     # a folder that existed before, with a volume made by hand
    host: media.rack.example
    image: ghcr.io/rack/media:10.10.7
    port: 8096
    strategy: Recreate
    ingress-class: nginx
    tls: true
    volume: {size: 4Ti, share: /export/media, mount: /media, mode: ReadWriteMany, files: 40000, bytes: 3000000000000}
    answers: {/: <title>Media</title>, /healthz: ok}
    users: {period: 2.0, path: /, writes: true}
  status:
    host: status.rack.example
    image: ghcr.io/rack/status:1.23.16
    port: 3001
    replicas: 2
    deployed: helm
    ingress-class: nginx
    tls: true
    answers: {/: <title>Status</title>, /healthz: ok}
    users: {period: 1.0, path: /}
    env: {WIKI_URL: "http://wiki.wiki.svc.cluster.local/"}
    calls: [{to: wiki.wiki.svc.cluster.local:80}]
