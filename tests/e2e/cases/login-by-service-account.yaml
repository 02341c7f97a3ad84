# As with Vault's Kubernetes login, `gate` lets its own API server review the token of each caller. GET /call of `member` logs in there.
apiVersion: v1
kind: Namespace
metadata: {name: gate}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: gate, namespace: gate}
spec:
  selector: {matchLabels: {app: gate}}
  template:
    metadata: {labels: {app: gate}}
    spec:
      serviceAccountName: gate
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command:
        - python3
        - -c
        - |
          import http.server, json, os, runpy, ssl, threading, urllib.request
          ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount/"
          def admits(request):
              url = "https://kubernetes.default.svc/apis/authentication.k8s.io/v1/tokenreviews"
              headers = {"Authorization": "Bearer " + open(ACCOUNT + "token").read(), "Content-Type": "application/json"}
              review = urllib.request.Request(url, json.dumps({"spec": {"token": request.path[1:]}}).encode(), headers)
              return json.load(urllib.request.urlopen(review, context=ssl.create_default_context(cafile=ACCOUNT + "ca.crt")))["status"].get("authenticated")
          class Api(http.server.BaseHTTPRequestHandler):
              def do_GET(self):
                  self.send_response(200 if admits(self) else 403)
                  self.end_headers()
                  self.wfile.write(json.dumps({"node": os.environ["NODE_NAME"]}).encode())
          threading.Thread(target=http.server.ThreadingHTTPServer(("", 9000), Api).serve_forever, daemon=True).start()
          runpy.run_path("/app/web.py", run_name="__main__")
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: gate, namespace: gate}
spec: {selector: {app: gate}, ports: [{name: http, port: 80, targetPort: 8080}, {name: api, port: 9000}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: gate, namespace: gate}
spec:
  rules:
  - host: gate.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: gate, port: {number: 80}}}}]}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: gate, namespace: gate}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: gate}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: 'system:auth-delegator'}
subjects: [{kind: ServiceAccount, name: gate, namespace: gate}]
---
apiVersion: v1
kind: Namespace
metadata: {name: member}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: member, namespace: member}
spec:
  selector: {matchLabels: {app: member}}
  template:
    metadata: {labels: {app: member}}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command:
        - sh
        - -c
        - |
          CALL=$SERVER/$(cat /var/run/secrets/kubernetes.io/serviceaccount/token) exec /app/web.py
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SERVER, value: 'http://gate.gate.svc:9000'}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
---
apiVersion: v1
kind: Service
metadata: {name: member, namespace: member}
spec: {selector: {app: member}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: member, namespace: member}
spec:
  rules:
  - host: member.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: member, port: {number: 80}}}}]}
