apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {name: charts, namespace: flux-system}
spec: {interval: 1h, url: "http://192.168.1.1:8879"}
---
{apiVersion: v1, kind: Namespace, metadata: {name: sealed-secrets}}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: sealed-secrets, namespace: sealed-secrets}
spec:
  interval: 1h
  chart: {spec: {chart: sealed-secrets, version: 2.19.3, sourceRef: {kind: HelmRepository, name: charts, namespace: flux-system}}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: external-secrets}}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: external-secrets, namespace: external-secrets}
spec:
  interval: 1h
  chart: {spec: {chart: external-secrets, version: 0.16.1, sourceRef: {kind: HelmRepository, name: charts, namespace: flux-system}}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: cert-manager}}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: cert-manager, namespace: cert-manager}
spec:
  interval: 1h
  chart: {spec: {chart: cert-manager, version: v1.21.3, sourceRef: {kind: HelmRepository, name: charts, namespace: flux-system}}}
  values: {crds: {enabled: true}}
