# Two small apps and nothing else: the world of the plan in tests/plans.
name: small
domain: lab.test
dns: {"*.lab.test": 10.0.0.224}

clusters:
  source:
    version: v1.33.4+k3s1
    system: Fedora Linux 39 (Server Edition)
    ingress: 10.0.0.224
    nodes:
      old0: {ip: 10.0.0.11, cpu: "4", memory: 8192Mi}
    argocd: {revision: frozen, tolerates: [/spec/syncPolicy], automated: {prune: true, selfHeal: true}, apps: all, preserve: true}
  target:
    version: v1.35.0
    system: Talos (v1.12.3)
    ingress: 10.0.0.160
    nodes:
      new0: {ip: 10.0.0.13, cpu: "4", memory: 8192Mi}
    argocd: {revision: main, tolerates: [/spec/syncPolicy], automated: null, apps: [alpha, beta], preserve: true, tried: true}

images:
  registry.lab.test/alpha:1.0: sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
  registry.lab.test/beta:1.0: sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb

apps:
  alpha:
    host: alpha.lab.test
    image: registry.lab.test/alpha:1.0@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
    port: 8080
    secret: [TOKEN]
    answers: {/: <title>alpha</title>}
    users: {period: 2.0, path: /}
  beta:
    host: beta.lab.test
    image: registry.lab.test/beta:1.0@sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
    port: 8080
    answers: {/: <title>beta</title>}
    users: {period: 2.0, path: /}

git:
  frozen: {alpha: {}, beta: {}}
  main: {alpha: {}, beta: {}}
