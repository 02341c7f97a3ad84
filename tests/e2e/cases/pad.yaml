# An app that an operator runs: `test_operators.py` makes a Deployment from each Pad, with 0 replicas while it is parked.
apiVersion: v1
kind: Namespace
metadata: {name: pad}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: pad, namespace: pad}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: home.example/v1
kind: Pad
metadata: {name: pad, namespace: pad}
spec: {image: "registry.example/pad:1"}
---
apiVersion: v1
kind: Service
metadata: {name: pad, namespace: pad}
spec: {selector: {app: pad}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: pad, namespace: pad}
spec:
  rules:
  - host: pad.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: pad, port: {number: 80}}}}]}
