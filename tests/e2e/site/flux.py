"""Flux on both clusters: the real kustomize-controller, and in place of the source-controller one commit that is served as an archive."""

import hashlib
import io
import json
import tarfile
from http.server import BaseHTTPRequestHandler

from tests.e2e.site import platforms
from tests.e2e.site.network import COMPUTER

PORT = 9790
API = "/apis/kustomize.toolkit.fluxcd.io/v1/namespaces/flux-system/kustomizations"
KUSTOMIZATION = """\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: {name}, namespace: flux-system}}
spec: {{interval: 5s, path: {path}, prune: true, sourceRef: {{kind: GitRepository, name: flux-system}}}}
"""


def _archive(files):
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w:gz") as tar:
        for name, text in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(text.encode())
            tar.addfile(entry, io.BytesIO(text.encode()))
    return content.getvalue()


class Flux:
    def __init__(self, site, source, target, apps):
        """`apps`: the manifest of each app by its name. K3s deploys each with a Kustomization, which the cluster's own one deploys."""
        self._clusters = (source, target)
        files = {f"apps/{name}/app.yaml": manifest for name, manifest in apps.items()}
        archive = _archive(files | {f"k3s/{name}.yaml": KUSTOMIZATION.format(name=name, path=f"./apps/{name}") for name in apps})

        class Artifact(BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response(200)
                self.end_headers()
                self.wfile.write(archive)

            def log_message(self, *_arguments):
                pass

        self._server = site.serve(PORT, Artifact)
        digest, time = hashlib.sha256(archive).hexdigest(), "2026-01-01T00:00:00Z"
        artifact = {"url": f"http://{COMPUTER}:{PORT}/", "path": "main.tar.gz", "digest": f"sha256:{digest}", "lastUpdateTime": time}
        ready = {"type": "Ready", "status": "True", "reason": "Succeeded", "message": "", "lastTransitionTime": time}
        status = {"observedGeneration": 1, "artifact": {**artifact, "revision": f"main@sha1:{digest[:40]}"}, "conditions": [ready]}
        for cluster in self._clusters:
            platforms.install(cluster, ["flux"])
            cluster.patch("/apis/source.toolkit.fluxcd.io/v1/namespaces/flux-system/gitrepositories/flux-system/status", {"status": status})
        source.kubectl("apply", "--filename=-", stdin=KUSTOMIZATION.format(name="flux-system", path="./k3s"))

    def remove(self):
        """Deletes the custom resources while the controller can still remove their finalizers."""
        definitions = json.dumps({"apiVersion": "v1", "kind": "List", "items": list(platforms.definitions("flux"))})
        for cluster in self._clusters:
            cluster.kubectl("delete", "kustomizations", "--all", "--namespace=flux-system")
            cluster.kubectl("delete", "--filename=-", stdin=definitions)
        self._server.shutdown()
        self._server.server_close()
