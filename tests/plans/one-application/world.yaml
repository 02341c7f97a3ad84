# One Application deploys two apps, and a Service that both can call.
like: small
clusters:
  target:
    argocd: {apps: [house]}
apps:
  alpha: null
  beta: null
  house:
    parts:
      alpha:
        host: alpha.lab.test
        image: registry.lab.test/alpha:1.0@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
        port: 8080
        users: {period: 2.0, path: /}
      beta:
        host: beta.lab.test
        image: registry.lab.test/beta:1.0@sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
        port: 8080
        users: {period: 2.0, path: /}
    objects:
      - {apiVersion: v1, kind: Service, metadata: {name: nas}, spec: {type: ExternalName, externalName: nas.lab.test}}
git:
  frozen: {alpha: null, beta: null, house: {}}
  main: {alpha: null, beta: null, house: {}}
