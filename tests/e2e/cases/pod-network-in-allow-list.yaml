# As in qBittorrent, a file of the volume lets the Pods of K3s use the API without a password. GET /call uses that API.
apiVersion: v1
kind: Namespace
metadata: {name: torrents}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: torrents, namespace: torrents}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: torrents, namespace: torrents}
spec:
  selector: {matchLabels: {app: torrents}}
  strategy: {type: Recreate}
  template:
    metadata: {labels: {app: torrents}}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command:
        - python3
        - -c
        - |
          import http.server, ipaddress, json, os, runpy, threading
          if not os.path.exists("/data/qBittorrent.conf"):
              pods = ipaddress.ip_network(os.environ["POD_IP"] + "/16", strict=False)  # what the owner types in its settings
              open("/data/qBittorrent.conf", "w").write(f"[Preferences]\nWebUI\\AuthSubnetWhitelist={pods}\n")
          def admits(request):
              allowed = open("/data/qBittorrent.conf").read().split("=")[1].strip().split(",")
              return any(ipaddress.ip_address(request.client_address[0]) in ipaddress.ip_network(network) for network in allowed)
          class Api(http.server.BaseHTTPRequestHandler):
              def do_GET(self):
                  self.send_response(200 if admits(self) else 403)
                  self.end_headers()
                  self.wfile.write(json.dumps({"node": os.environ["NODE_NAME"]}).encode())
          threading.Thread(target=http.server.ThreadingHTTPServer(("", 9000), Api).serve_forever, daemon=True).start()
          runpy.run_path("/app/web.py", run_name="__main__")
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: FILE, value: '/data/ids'}
        - {name: CALL, value: 'http://torrents:9000/'}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: torrents}}]
---
apiVersion: v1
kind: Service
metadata: {name: torrents, namespace: torrents}
spec: {selector: {app: torrents}, ports: [{name: http, port: 80, targetPort: 8080}, {name: api, port: 9000}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: torrents, namespace: torrents}
spec:
  rules:
  - host: torrents.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: torrents, port: {number: 80}}}}]}
