# Tailscale's ProxyGroup has no namespace and owns a StatefulSet.
{apiVersion: v1, kind: Namespace, metadata: {name: tailscale}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: operator, namespace: tailscale}
spec: {selector: {matchLabels: {app: operator}}, template: {metadata: {labels: {app: operator}}, spec: {containers: [{name: main, image: 'tailscale/k8s-operator:v1.98.4'}]}}}
---
{apiVersion: tailscale.com/v1alpha1, kind: ProxyGroup, metadata: {name: doors-proxies}, spec: {type: ingress, replicas: 1}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: doors-proxies, namespace: tailscale, labels: {tailscale.com/managed: "true"}, ownerReferences: [{apiVersion: tailscale.com/v1alpha1, kind: ProxyGroup, name: doors-proxies, namespace: null, controller: true}]}
spec: {selector: {matchLabels: {app: doors-proxies}}, template: {metadata: {labels: {app: doors-proxies}}, spec: {containers: [{name: main, image: 'tailscale/tailscale:v1.98.4'}]}}}
