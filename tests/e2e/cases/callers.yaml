# For both clusters: a caller that the policy of waiting.yaml admits, and an outsider. Each has a node port.
apiVersion: v1
kind: Namespace
metadata: {name: callers}
---
apiVersion: v1
kind: Service
metadata: {name: caller, namespace: callers}
spec: {type: NodePort, selector: {role: caller}, ports: [{port: 8080, nodePort: 30090}]}
---
apiVersion: v1
kind: Pod
metadata: {name: caller, namespace: callers, labels: {role: caller}}
spec:
  containers:
  - name: web
    image: registry.example/caller:1
    env: [{name: DATABASE_URL, value: "postgres://postgres:example@postgres.postgres/calls"}]
---
apiVersion: v1
kind: Service
metadata: {name: outsider, namespace: callers}
spec: {type: NodePort, selector: {role: outsider}, ports: [{port: 8080, nodePort: 30091}]}
---
apiVersion: v1
kind: Pod
metadata: {name: outsider, namespace: callers, labels: {role: outsider}}
spec:
  containers:
  - name: web
    image: registry.example/caller:1
