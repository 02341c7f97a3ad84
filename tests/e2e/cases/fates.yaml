# Objects whose names or field managers say nothing about their fates. The test applies them as `portainer`. Velero itself does not run.
apiVersion: v1
kind: Namespace
metadata: {name: velero}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: velero, namespace: velero}
spec:
  selector: {matchLabels: {app: velero}}
  template:
    metadata: {labels: {app: velero}}
    spec: {containers: [{name: main, image: registry.example/velero/velero:1}]}
---
apiVersion: velero.io/v1
kind: Schedule
metadata: {name: nightly, namespace: velero}
spec: {schedule: "0 2 * * *"}
---
apiVersion: light.example.org/v1
kind: NMState
metadata: {name: nmstate, namespace: default}
spec: {nodes: all}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: k3s-backup, namespace: kube-system}
data: {target: nas}
---
apiVersion: v1
kind: Namespace
metadata: {name: attic}
---
apiVersion: v1
kind: Secret
metadata: {name: unused-tls, namespace: attic}
stringData: {key: of-k3s}
