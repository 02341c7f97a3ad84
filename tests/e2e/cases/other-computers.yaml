# More ways to 192.168.1.77 (`guest`): an EndpointSlice by hand behind an IngressRoute and an HTTPRoute, and an ExternalName without a route.
# The test creates the Secret lan/printer-tls.
apiVersion: v1
kind: Namespace
metadata: {name: lan}
---
apiVersion: v1
kind: Service
metadata: {name: printer, namespace: lan}
spec: {ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: by-hand, namespace: lan, labels: {kubernetes.io/service-name: printer}}
addressType: IPv4
endpoints: [{addresses: [192.168.1.77], conditions: {ready: true}}]
ports: [{name: http, port: 8080}]
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata: {name: admin, namespace: lan}
spec: {addPrefix: {prefix: /admin}}
---
apiVersion: traefik.io/v1alpha1
kind: ServersTransport
metadata: {name: self-signed, namespace: lan}
spec: {insecureSkipVerify: true}
---
apiVersion: traefik.io/v1alpha1
kind: IngressRoute
metadata: {name: printer, namespace: lan}
spec:
  entryPoints: [websecure]
  routes:
  - kind: Rule
    match: Host(`printer.home.arpa`)
    middlewares: [{name: admin}]
    services: [{name: printer, port: 80, serversTransport: self-signed}]
  tls: {secretName: printer-tls}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: scanner, namespace: lan}
spec:
  parentRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: traefik-gateway, namespace: kube-system}]
  hostnames: [scanner.home.arpa]
  rules:
  - matches: [{path: {type: PathPrefix, value: /}}]
    backendRefs: [{group: "", kind: Service, name: printer, port: 80, weight: 1}]
---
apiVersion: v1
kind: Namespace
metadata: {name: aliases}
---
apiVersion: v1
kind: Service
metadata: {name: storage, namespace: aliases}
spec: {type: ExternalName, externalName: guest.home.arpa}
