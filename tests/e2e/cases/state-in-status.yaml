# The operator gives each Workspace an ID once, and keeps it in `status`. With `idFromUid`, it always writes the UID there.
# One Workspace is beside the operator, and one beside an app. The Workspaces need their CRD, so apply this file twice.
{apiVersion: v1, kind: Namespace, metadata: {name: workspace-system}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: workspaces.desk.example.org}
spec:
  group: desk.example.org
  scope: Namespaced
  names: {kind: Workspace, plural: workspaces}
  versions: [{name: v1, served: true, storage: true, subresources: {status: {}}, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: workspace-operator, namespace: workspace-system}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: workspace-operator}
rules:
- {apiGroups: [desk.example.org], resources: [workspaces, workspaces/status], verbs: ['*']}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: workspace-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: workspace-operator}
subjects: [{kind: ServiceAccount, name: workspace-operator, namespace: workspace-system}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: workspace-operator, namespace: workspace-system}
data:
  main.py: |
    import base64, json, os, ssl, subprocess, threading, time, urllib.error, urllib.request, uuid
    from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
    ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount/"
    def api(method, path, body=None, kind="application/json"):
        headers = {"Authorization": "Bearer " + open(ACCOUNT + "token").read(), "User-Agent": "workspace-operator", "Content-Type": kind}
        request = urllib.request.Request("https://" + os.environ["KUBERNETES_SERVICE_HOST"] + path, body and json.dumps(body).encode(), headers, method=method)
        try:
            return json.load(urllib.request.urlopen(request, timeout=30, context=ssl.create_default_context(cafile=ACCOUNT + "ca.crt")))
        except urllib.error.HTTPError as error:
            print(method, path, error.code, flush=True)
    def serve(answer, port, tls=None):
        class Handler(BaseHTTPRequestHandler):
            def do_GET(self):
                sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                body = json.dumps(answer(self.path.partition("?")[0], json.loads(sent or "{}"))).encode()
                self.send_response(200), self.send_header("Content-Type", "application/json"), self.end_headers(), self.wfile.write(body)
            do_POST = do_GET
            def log_message(self, *_): pass
        server = ThreadingHTTPServer(("", port), Handler)
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*tls)
            server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, daemon=True).start()
    serve(lambda *_: {}, 8080)
    while not time.sleep(2):  # the operator polls for ever
        for one in (api("GET", "/apis/desk.example.org/v1/workspaces") or {}).get("items", ()):
            derived = one["spec"].get("idFromUid") and one["metadata"]["uid"]
            if not one.get("status", {}).get("id") or derived not in (None, one["status"]["id"]):
                status = {"id": derived or uuid.uuid4().hex[:8], "conditions": [{"type": "Ready", "status": "True"}]}
                api("PATCH", "/apis/desk.example.org/v1/namespaces/{namespace}/workspaces/{name}/status".format(**one["metadata"]), {"status": status}, "application/merge-patch+json")
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: workspace-operator, namespace: workspace-system}
spec:
  selector: {matchLabels: {app: workspace-operator}}
  template:
    metadata: {labels: {app: workspace-operator}}
    spec:
      serviceAccountName: workspace-operator
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: example.org/workspace-operator:1
        command: [python3, /code/main.py]
        env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 3}
        volumeMounts: [{name: code, mountPath: /code}]
      volumes: [{name: code, configMap: {name: workspace-operator}}]
---
{apiVersion: desk.example.org/v1, kind: Workspace, metadata: {name: shared, namespace: workspace-system}, spec: {}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: editor}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: editor, namespace: editor}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: editor, namespace: editor}
spec:
  selector: {matchLabels: {app: editor}}
  template:
    metadata: {labels: {app: editor}}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: editor}}]
---
apiVersion: v1
kind: Service
metadata: {name: editor, namespace: editor}
spec: {selector: {app: editor}, ports: [{name: main, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: editor, namespace: editor}
spec:
  rules:
  - host: editor.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: editor, port: {number: 80}}}}]}
---
{apiVersion: desk.example.org/v1, kind: Workspace, metadata: {name: editor, namespace: editor}, spec: {}}
