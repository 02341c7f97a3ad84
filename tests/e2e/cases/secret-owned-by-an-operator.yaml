# For each Keyring the operator generates a Secret, which that Keyring owns. It replaces a Secret of that name that has no such owner.
# One Keyring is beside the operator, and one belongs to an app. The Keyrings need their CRD, so apply this file twice.
{apiVersion: v1, kind: Namespace, metadata: {name: keyring-system}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: keyrings.lock.example.org}
spec:
  group: lock.example.org
  scope: Namespaced
  names: {kind: Keyring, plural: keyrings}
  versions: [{name: v1, served: true, storage: true, subresources: {status: {}}, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: keyring-operator, namespace: keyring-system}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: keyring-operator}
rules:
- {apiGroups: [lock.example.org], resources: [keyrings], verbs: ['*']}
- {apiGroups: [''], resources: [secrets], verbs: [get, create, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: keyring-operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: keyring-operator}
subjects: [{kind: ServiceAccount, name: keyring-operator, namespace: keyring-system}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: keyring-operator, namespace: keyring-system}
data:
  main.py: |
    import base64, json, os, ssl, subprocess, threading, time, urllib.error, urllib.request, uuid
    from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
    ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount/"
    def api(method, path, body=None, kind="application/json"):
        headers = {"Authorization": "Bearer " + open(ACCOUNT + "token").read(), "User-Agent": "keyring-operator", "Content-Type": kind}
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
        for one in (api("GET", "/apis/lock.example.org/v1/keyrings") or {}).get("items", ()):
            meta = one["metadata"]
            secrets = f"/api/v1/namespaces/{meta['namespace']}/secrets"
            found = api("GET", f"{secrets}/{meta['name']}-key")
            if found and not any(owner["uid"] == meta["uid"] for owner in found["metadata"].get("ownerReferences", ())):
                found = api("DELETE", f"{secrets}/{meta['name']}-key") and None
            if not found:
                owner = {"apiVersion": one["apiVersion"], "kind": "Keyring", "name": meta["name"], "uid": meta["uid"], "controller": True}
                api("POST", secrets, {"metadata": {"name": meta["name"] + "-key", "ownerReferences": [owner]}, "stringData": {"key": uuid.uuid4().hex}})
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: keyring-operator, namespace: keyring-system}
spec:
  selector: {matchLabels: {app: keyring-operator}}
  template:
    metadata: {labels: {app: keyring-operator}}
    spec:
      serviceAccountName: keyring-operator
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: example.org/keyring-operator:1
        command: [python3, /code/main.py]
        env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 3}
        volumeMounts: [{name: code, mountPath: /code}]
      volumes: [{name: code, configMap: {name: keyring-operator}}]
---
{apiVersion: lock.example.org/v1, kind: Keyring, metadata: {name: master, namespace: keyring-system}, spec: {}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: ledger}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ledger, namespace: ledger}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ledger, namespace: ledger}
spec:
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      containers:
      - name: web
        image: ghcr.io/home/web:1
        command: [/app/web.py]
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: FILE, value: /data/ids}
        - {name: SAYS, valueFrom: {secretKeyRef: {name: ledger-key, key: key}}}
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 3, timeoutSeconds: 20}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: ledger}}]
---
apiVersion: v1
kind: Service
metadata: {name: ledger, namespace: ledger}
spec: {selector: {app: ledger}, ports: [{name: main, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: ledger, namespace: ledger}
spec:
  rules:
  - host: ledger.home.arpa
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: ledger, port: {number: 80}}}}]}
---
{apiVersion: lock.example.org/v1, kind: Keyring, metadata: {name: ledger, namespace: ledger}, spec: {}}
