# Envoy Gateway in the mode GatewayNamespace, which makes the Gateway the owner of its proxy. Load it with `pantry`.
{apiVersion: v1, kind: Namespace, metadata: {name: edge}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: envoy-gateway, namespace: edge}
spec: {selector: {matchLabels: {app: envoy-gateway}}, template: {metadata: {labels: {app: envoy-gateway}}, spec: {containers: [{name: main, image: 'docker.io/envoyproxy/gateway:v1.8.1'}]}}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: envoy}, spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: front, namespace: edge}
spec: {gatewayClassName: envoy, listeners: [{name: http, protocol: HTTP, port: 80, allowedRoutes: {namespaces: {from: All}}}]}
status: {addresses: [{type: IPAddress, value: 192.0.2.40}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: front, namespace: edge, ownerReferences: [{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, name: front}]}
spec: {selector: {matchLabels: {app: front}}, template: {metadata: {labels: {app: front}}, spec: {containers: [{name: envoy, image: 'docker.io/envoyproxy/envoy:v1.38.2'}]}}}
---
apiVersion: v1
kind: Service
metadata: {name: front, namespace: edge, ownerReferences: [{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, name: front}]}
spec: {type: LoadBalancer, selector: {app: front}, ports: [{name: http, port: 80}]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.40}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: pantry, namespace: pantry}, spec: {selector: {app: pantry}, ports: [{port: 80}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: pantry, namespace: pantry}
spec: {parentRefs: [{name: front, namespace: edge}], hostnames: [pantry.home.arpa], rules: [{backendRefs: [{name: pantry, port: 80}]}]}
