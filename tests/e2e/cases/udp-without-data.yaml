# A server without data has TCP and UDP in one Service, with numbers as targets. It answers a datagram with the name of its node.
apiVersion: v1
kind: Namespace
metadata: {name: lobby}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: lobby, namespace: lobby}
spec:
  selector: {matchLabels: {app: lobby}}
  template:
    metadata: {labels: {app: lobby}}
    spec:
      containers:
      - name: web
        image: registry.example/lobby:1
        command:
        - python3
        - -c
        - |
          import os, runpy, socket, threading
          udp = socket.socket(type=socket.SOCK_DGRAM)
          udp.bind(("", 7777))
          def serve():
              while True:
                  udp.sendto(os.environ["NODE_NAME"].encode(), udp.recvfrom(512)[1])
          threading.Thread(target=serve, daemon=True).start()
          runpy.run_path("/app/web.py")
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: lobby, namespace: lobby}
spec:
  type: LoadBalancer
  selector: {app: lobby}
  ports: [{name: game, protocol: UDP, port: 7777}, {name: web, port: 7780, targetPort: 8080}]
