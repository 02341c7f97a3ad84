# Its Pod does nothing. site/volsync.py does its work on a cluster that has it.
apiVersion: apps/v1
kind: Deployment
metadata: {name: volsync, namespace: volsync}
spec:
  selector: {matchLabels: {app: volsync}}
  template:
    metadata: {labels: {app: volsync}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: manager, image: "quay.io/backube/volsync:0.14.0", command: [sleep, inf]}]
