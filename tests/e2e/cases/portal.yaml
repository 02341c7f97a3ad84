# An app without data, with two Services and a route of each sort. The login is me:secret.
apiVersion: v1
kind: Namespace
metadata: {name: portal}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: portal, namespace: portal}
spec:
  selector: {matchLabels: {app: portal}}
  template:
    metadata: {labels: {app: portal}}
    spec:
      containers:
      - name: web
        image: registry.example/portal:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SAYS, value: pages}
        - {name: DRAIN, value: "3"}
        ports: [{name: pages, containerPort: 8080}]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: portal, namespace: portal}
spec: {selector: {app: portal}, ports: [{name: http, port: 80, targetPort: pages}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api, namespace: portal}
spec:
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      containers:
      - name: web
        image: registry.example/portal:1
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SAYS, value: api}
        - {name: DRAIN, value: "3"}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: api, namespace: portal}
spec: {selector: {app: api}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: portal, namespace: portal}
spec:
  rules:
  - host: portal.home.arpa
    http:
      paths:
      - &all {path: /, pathType: Prefix, backend: {service: {name: portal, port: {number: 80}}}}
      - {path: /api, pathType: Prefix, backend: {service: {name: api, port: {name: http}}}}
  - host: "*.tenants.home.arpa"
    http: {paths: [*all]}
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: strip, namespace: portal}
spec: {stripPrefix: {prefixes: [/app]}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: strip, namespace: portal, annotations: {traefik.ingress.kubernetes.io/router.middlewares: portal-strip@kubernetescrd}}
spec:
  rules:
  - host: strip.home.arpa
    http: {paths: [{path: /app, pathType: Prefix, backend: {service: {name: portal, port: {number: 80}}}}]}
---
# The list has the operator's computer, and no node.
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: allow, namespace: portal}
spec: {ipAllowList: {sourceRange: [192.168.1.1/32]}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: allow, namespace: portal, annotations: {traefik.ingress.kubernetes.io/router.middlewares: portal-allow@kubernetescrd}}
spec:
  rules:
  - host: allow.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: portal, port: {number: 80}}}}]}
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: https, namespace: portal}
spec: {redirectScheme: {scheme: https}}
---
# Without `secretName`, Traefik uses its default certificate.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: secure, namespace: portal, annotations: {traefik.ingress.kubernetes.io/router.middlewares: portal-https@kubernetescrd}}
spec:
  tls: [{hosts: [secure.home.arpa]}]
  rules:
  - host: secure.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: portal, port: {number: 80}}}}]}
---
apiVersion: v1
kind: Secret
metadata: {name: users, namespace: portal}
stringData: {users: "me:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ="}
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: login, namespace: portal}
spec: {basicAuth: {secret: users, removeHeader: true}}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: login, namespace: portal}
spec:
  routes: [{kind: Rule, match: Host(`login.home.arpa`), middlewares: [{name: login}], services: [{name: portal, port: 80}]}]
---
# A login that all apps of the home share.
apiVersion: v1
kind: Secret
metadata: {name: family, namespace: kube-system}
stringData: {users: "me:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ="}
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: family, namespace: kube-system}
spec: {basicAuth: {secret: family}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: family, namespace: portal, annotations: {traefik.ingress.kubernetes.io/router.middlewares: kube-system-family@kubernetescrd}}
spec:
  rules:
  - host: family.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: portal, port: {number: 80}}}}]}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRouteTCP
metadata: {name: stream, namespace: portal}
spec:
  entryPoints: [websecure]
  tls: {}
  routes: [{match: HostSNI(`stream.home.arpa`), services: [{name: api, port: 80}]}]
---
# The HTTPRoute is in another namespace than its Service, so it answers 500 without the ReferenceGrant.
apiVersion: v1
kind: Namespace
metadata: {name: routes}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: portal, namespace: routes}
spec:
  parentRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: traefik-gateway, namespace: kube-system}]
  hostnames: [gateway.home.arpa]
  rules:
  - matches: [{path: {type: PathPrefix, value: /}}]
    backendRefs: [{group: "", kind: Service, name: portal, namespace: portal, port: 80, weight: 1}]
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {name: routes, namespace: portal}
spec:
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: routes}]
  to: [{group: "", kind: Service, name: portal}]
