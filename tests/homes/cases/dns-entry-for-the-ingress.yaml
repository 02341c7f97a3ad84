# An entry of coredns-custom leads a name to the address of the ingress. Load it with `pantry`.
{apiVersion: v1, kind: Namespace, metadata: {name: edge}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: metallb-controller, namespace: edge}
spec: {selector: {matchLabels: {app: metallb}}, template: {metadata: {labels: {app: metallb}}, spec: {containers: [{name: main, image: 'quay.io/metallb/controller:v0.14.9'}]}}}
---
{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: pool, namespace: edge}, spec: {addresses: [192.0.2.40-192.0.2.49]}}
---
{apiVersion: metallb.io/v1beta1, kind: L2Advertisement, metadata: {name: pool, namespace: edge}, spec: {}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: traefik, namespace: edge}
spec: {selector: {matchLabels: {app: traefik}}, template: {metadata: {labels: {app: traefik}}, spec: {containers: [{name: main, image: 'traefik:v3.7.1'}]}}}
---
apiVersion: v1
kind: Service
metadata: {name: traefik, namespace: edge}
spec: {type: LoadBalancer, selector: {app: traefik}, ports: [{name: web, port: 80}, {name: websecure, port: 443}]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.40}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: pantry, namespace: pantry}, spec: {selector: {app: pantry}, ports: [{port: 80}]}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: pantry, namespace: pantry}
spec: {rules: [{host: pantry.home.arpa, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: pantry, port: {number: 80}}}}]}}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns-custom, namespace: kube-system}
data: {pantry.server: "pantry.home.arpa {\n  hosts {\n    192.0.2.40 pantry.home.arpa\n  }\n}\n"}
