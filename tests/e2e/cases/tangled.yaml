# An app with one of each thing that cannot follow it to Talos as it is. It has no Pod, because it never moves.
apiVersion: v1
kind: Namespace
metadata: {name: tangled}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: tangled, namespace: tangled}
spec:
  replicas: 0
  selector: {matchLabels: {app: tangled}}
  template:
    metadata: {labels: {app: tangled}}
    spec:
      containers:
      - {name: web, image: registry.example/tangled:1, env: [{name: RESOLVER, value: 10.43.0.10}]}
---
apiVersion: v1
kind: Service
metadata: {name: game, namespace: tangled}
spec:
  type: NodePort
  externalTrafficPolicy: Local
  selector: {app: tangled}
  ports: [{port: 7777, protocol: UDP, nodePort: 30077}]
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: tangled}
spec:
  type: LoadBalancer
  loadBalancerIP: 192.168.1.201
  selector: {app: tangled}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: tangled}
spec: {controller: example.org/private}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: tangled, namespace: tangled}
spec:
  ingressClassName: tangled
  defaultBackend: {service: {name: web, port: {number: 80}}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: closed, namespace: tangled}
spec: {podSelector: {}}
