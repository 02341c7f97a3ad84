# Each Pod is ready only while it reaches itself and the other one by their full names, as the members of a replica set do.
apiVersion: v1
kind: Namespace
metadata: {name: ring}
---
apiVersion: v1
kind: Service
metadata: {name: peers, namespace: ring}
spec: {clusterIP: None, publishNotReadyAddresses: true, selector: {app: ring}, ports: [{port: 8080}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ring, namespace: ring}
spec:
  replicas: 2
  podManagementPolicy: Parallel
  serviceName: peers
  selector: {matchLabels: {app: ring}}
  template:
    metadata: {labels: {app: ring}}
    spec:
      containers:
      - name: web
        image: registry.example/ring:1
        readinessProbe:
          exec: {command: [bash, -c, ": </dev/tcp/ring-0.peers.ring.svc.cluster.local/8080 && : </dev/tcp/ring-1.peers.ring.svc/8080"]}
          periodSeconds: 2
          timeoutSeconds: 20
