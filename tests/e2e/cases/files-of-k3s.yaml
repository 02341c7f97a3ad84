# What K3s 1.34 makes of two files in server/manifests: charted.yaml with a HelmChart and a HelmChartConfig, and metrics-auth.yaml.
apiVersion: helm.cattle.io/v1
kind: HelmChart
metadata:
  name: charted
  namespace: kube-system
  finalizers: [wrangler.cattle.io/on-helm-chart-remove]
  annotations:
    objectset.rio.cattle.io/owner-gvk: k3s.cattle.io/v1, Kind=Addon
    objectset.rio.cattle.io/owner-name: charted
    objectset.rio.cattle.io/owner-namespace: kube-system
spec:
  repo: $repository
  chart: charted
  targetNamespace: charted
  createNamespace: true
  valuesContent: "says: hello"
  set: {replicas: 1}
  valuesSecrets: [{name: charted-password, keys: [values.yaml]}]
---
apiVersion: helm.cattle.io/v1
kind: HelmChartConfig
metadata:
  name: charted
  namespace: kube-system
  annotations:
    objectset.rio.cattle.io/owner-gvk: k3s.cattle.io/v1, Kind=Addon
    objectset.rio.cattle.io/owner-name: charted
    objectset.rio.cattle.io/owner-namespace: kube-system
spec: {valuesContent: "says: welcome"}
---
apiVersion: v1
kind: Secret
metadata:
  name: charted-password
  namespace: kube-system
  annotations:
    objectset.rio.cattle.io/owner-gvk: k3s.cattle.io/v1, Kind=Addon
    objectset.rio.cattle.io/owner-name: charted
    objectset.rio.cattle.io/owner-namespace: kube-system
stringData: {values.yaml: "word: $password"}
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata:
  name: metrics-auth
  namespace: kube-system
  annotations:
    objectset.rio.cattle.io/owner-gvk: k3s.cattle.io/v1, Kind=Addon
    objectset.rio.cattle.io/owner-name: metrics-auth
    objectset.rio.cattle.io/owner-namespace: kube-system
spec: {ipAllowList: {sourceRange: [192.0.2.0/24]}}
