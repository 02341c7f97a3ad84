# An app with data and a route. Two Services share an address from a pool, for TCP and UDP, and a third one has a node port.
apiVersion: v1
kind: Namespace
metadata: {name: hub}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: hub, namespace: hub}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: hub, namespace: hub}
spec:
  selector: {matchLabels: {app: hub}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: hub}}
    spec:
      containers:
      - name: web
        image: registry.example/hub:1
        env:
        - &node {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SQLITE, value: /data/hub.db}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      - name: udp
        image: registry.example/hub:1
        env: [*node]
        command:
        - /usr/bin/python3
        - -c
        - |
          import os, signal, socket
          signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
          server = socket.socket(type=socket.SOCK_DGRAM)
          server.bind(("", 5353))
          while True:
              _, peer = server.recvfrom(64)
              server.sendto(f"{os.environ['NODE_NAME']} {peer[0]}".encode(), peer)
      volumes: [{name: data, persistentVolumeClaim: {claimName: hub}}]
---
apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: hub
  annotations: {metallb.io/allow-shared-ip: hub, metallb.io/loadBalancerIPs: 192.168.1.200, external-dns.alpha.kubernetes.io/hostname: own.home.arpa}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  loadBalancerSourceRanges: [192.168.1.1/32]
  selector: {app: hub}
  ports: [{port: 8000, targetPort: 8080}]
---
# It asks for no address, and has no node port.
apiVersion: v1
kind: Service
metadata:
  name: udp
  namespace: hub
  annotations: {metallb.io/allow-shared-ip: hub}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  allocateLoadBalancerNodePorts: false
  selector: {app: hub}
  ports: [{port: 53, targetPort: 5353, protocol: UDP}]
---
apiVersion: v1
kind: Service
metadata: {name: admin, namespace: hub}
spec:
  type: NodePort
  externalTrafficPolicy: Local
  selector: {app: hub}
  ports: [{port: 80, targetPort: 8080, nodePort: 30081}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: hub, namespace: hub}
spec:
  rules:
  - host: hub.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: admin, port: {number: 80}}}}]}
