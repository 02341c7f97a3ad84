# A webhook gives each Pod of a labelled namespace a VPN, which is an init container here. Its server writes the caBundle, and listens only some
# seconds after its Pod is ready. With `failurePolicy: Ignore`, a Pod that comes too early starts without the VPN.
{apiVersion: v1, kind: Namespace, metadata: {name: tunnel}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: tunnel-hook, namespace: tunnel}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: tunnel-hook}
rules:
- {apiGroups: [admissionregistration.k8s.io], resources: [mutatingwebhookconfigurations], resourceNames: [tunnel-hook], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: tunnel-hook}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: tunnel-hook}
subjects: [{kind: ServiceAccount, name: tunnel-hook, namespace: tunnel}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: tunnel-hook, namespace: tunnel}
data:
  main.py: |
    import base64, json, os, ssl, subprocess, threading, time, urllib.error, urllib.request, uuid
    from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
    ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount/"
    def api(method, path, body=None, kind="application/json"):
        headers = {"Authorization": "Bearer " + open(ACCOUNT + "token").read(), "User-Agent": "tunnel-hook", "Content-Type": kind}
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
    def certificate(host):
        subprocess.run(f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=hook -addext subjectAltName=DNS:{host} -keyout /tmp/key -out /tmp/crt".split(), check=True)
        return {"tls.crt": base64.b64encode(open("/tmp/crt", "rb").read()).decode(), "tls.key": base64.b64encode(open("/tmp/key", "rb").read()).decode()}
    time.sleep(25)  # the webhook is late on purpose, so that it is not ready during the copy
    authority = [{"op": "add", "path": "/webhooks/0/clientConfig/caBundle", "value": certificate("tunnel-hook.tunnel.svc")["tls.crt"]}]
    while not api("PATCH", "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/tunnel-hook", authority, "application/json-patch+json"):
        time.sleep(1)  # until the API server takes the patch
    def inject(path, sent):
        if not sent:
            return {}
        main = sent["request"]["object"]["spec"]["containers"][0]
        vpn = [{"op": "add", "path": "/spec/initContainers", "value": [{"name": "vpn", "image": "example.org/vpn:1", "command": ["true"]}]}]
        patch = {"patchType": "JSONPatch", "patch": base64.b64encode(json.dumps(vpn).encode()).decode()} if main["name"] == "web" else {}
        return {"apiVersion": sent["apiVersion"], "kind": sent["kind"], "response": {"uid": sent["request"]["uid"], "allowed": True, **patch}}
    serve(inject, 8443, ("/tmp/crt", "/tmp/key"))
    time.sleep(1e9)  # the container must keep running
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: tunnel-hook, namespace: tunnel}
spec:
  selector: {matchLabels: {app: tunnel-hook}}
  template:
    metadata: {labels: {app: tunnel-hook}}
    spec:
      serviceAccountName: tunnel-hook
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: example.org/vpn-injector:1
        command: [python3, /code/main.py]
        volumeMounts: [{name: code, mountPath: /code}]
      volumes: [{name: code, configMap: {name: tunnel-hook}}]
---
{apiVersion: v1, kind: Service, metadata: {name: tunnel-hook, namespace: tunnel}, spec: {selector: {app: tunnel-hook}, ports: [{port: 443, targetPort: 8443}]}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: tunnel-hook}
webhooks:
- name: pods.tunnel-hook.example.org
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Ignore
  namespaceSelector: {matchLabels: {through-vpn: "true"}}
  clientConfig: {service: {namespace: tunnel, name: tunnel-hook}}
  rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
