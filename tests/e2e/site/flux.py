"""Flux on both clusters: the real kustomize-controller, and in place of Git and the source-controller an archive of each commit."""

import hashlib
import io
import json
import tarfile
from functools import partial
from http.server import BaseHTTPRequestHandler

from tests.e2e.site import platforms
from tests.e2e.site.network import COMPUTER
from tests.e2e.site.waiting import Repeated

PORT = 9790
API = "/apis/kustomize.toolkit.fluxcd.io/v1/namespaces/flux-system/kustomizations"
SOURCES = "/apis/source.toolkit.fluxcd.io/v1"
LONG_AGO = "2026-01-01T00:00:00Z"
KUSTOMIZATION = """\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: {name}, namespace: flux-system}}
spec: {{interval: 5s, path: {path}, prune: true, sourceRef: {{kind: GitRepository, name: flux-system}}}}
"""
GIT_REPOSITORY = """\
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: flux-system, namespace: flux-system}
spec: {interval: 1m0s, url: "https://git.home.arpa/home.git", ref: {branch: main}}
"""


def _archive(files):
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w:gz") as tar:
        for name, text in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(text.encode())
            tar.addfile(entry, io.BytesIO(text.encode()))
    return content.getvalue()


def is_ready(manifest):
    """Whether the controller of an object of Flux has succeeded with its current generation."""
    conditions = (manifest or {}).get("status", {}).get("conditions", ())
    states = [(condition["type"], condition["status"], condition.get("observedGeneration")) for condition in conditions]
    return bool(states) and ("Ready", "True", manifest["metadata"]["generation"]) in states


def report(cluster, path, manifest, reason, message="", **fields):
    """Writes the status of an object of Flux, unless it is so already. The object is ready if `reason` ends with "Succeeded"."""
    generation = {"observedGeneration": manifest["metadata"]["generation"]}
    ready = {"type": "Ready", "status": str(reason.endswith("Succeeded")), "reason": reason, "message": message, "lastTransitionTime": LONG_AGO}
    requested = manifest["metadata"].get("annotations", {}).get("reconcile.fluxcd.io/requestedAt")
    status = {**generation, "conditions": [ready | generation], "lastHandledReconcileAt": requested, **fields}
    if any(manifest.get("status", {}).get(field) != value for field, value in status.items()):
        cluster.patch(f"{path}/status", {"status": status})


class Git:
    """One repository. Each GitRepository on the clusters gets its newest commit, if the Secret that it names is there."""

    def __init__(self, site, clusters, files):
        self.files, self._archives, self._artifact = {}, {}, {}
        self.commit(files)
        archives = self._archives

        class Artifact(BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response(200)
                self.end_headers()
                self.wfile.write(archives[self.path])

            def log_message(self, *_arguments):
                pass

        self._server = site.serve(PORT, Artifact)
        self._controllers = []
        for cluster in clusters:
            self.serve(cluster)

    def serve(self, cluster):
        self._controllers.append(Repeated(partial(self._serve_sources, cluster), 1))

    def commit(self, files):
        """`files`: the new text by path, or None to delete the file. Returns the revision."""
        self.files = {path: text for path, text in (self.files | files).items() if text is not None}
        archive = _archive(self.files)
        digest = hashlib.sha256(archive).hexdigest()
        self._archives[f"/{digest}"] = archive
        place = {"url": f"http://{COMPUTER}:{PORT}/{digest}", "path": f"{digest}.tar.gz"}
        self._artifact = {**place, "digest": f"sha256:{digest}", "revision": f"main@sha1:{digest[:40]}", "lastUpdateTime": LONG_AGO}
        return self._artifact["revision"]

    def _serve_sources(self, cluster):
        for resource, fetched in (("gitrepositories", {"artifact": self._artifact}), ("helmrepositories", {})):
            sources = (cluster.get(f"{SOURCES}/{resource}") or {}).get("items", ())
            for source in (source for source in sources if not source["spec"].get("suspend")):
                namespace, secret = source["metadata"]["namespace"], source["spec"].get("secretRef", {}).get("name")
                path = f"{SOURCES}/namespaces/{namespace}/{resource}/{source['metadata']['name']}"
                if secret and not cluster.get(f"/api/v1/namespaces/{namespace}/secrets/{secret}"):
                    report(cluster, path, source, "AuthenticationFailed", f'secrets "{secret}" not found')
                else:
                    report(cluster, path, source, "Succeeded", **fetched)

    def stop(self):
        self._server.shutdown()
        self._server.server_close()
        for controller in self._controllers:
            controller.stop()


class Flux:
    def __init__(self, site, source, target, apps=None):
        """`apps`: the manifest of each app by its name. K3s deploys each with a Kustomization, which the cluster's own one deploys.

        Without `apps`, the clusters get only the controller. The test then commits its files to `git`, and applies a source and a root.
        """
        self._clusters = (source, target)
        for cluster in self._clusters:
            platforms.install(cluster, ["flux"])
        self.git = Git(site, self._clusters, {})
        if apps:
            self.deploy(apps)

    def deploy(self, apps):
        """Adds apps to Git, each with its Kustomization."""
        manifests = {f"apps/{name}/app.yaml": manifest for name, manifest in apps.items()}
        self.git.commit(manifests | {f"k3s/{name}.yaml": KUSTOMIZATION.format(name=name, path=f"./apps/{name}") for name in apps})
        for cluster in self._clusters:
            cluster.kubectl("apply", "--filename=-", stdin=GIT_REPOSITORY)
        self._clusters[0].kubectl("apply", "--filename=-", stdin=KUSTOMIZATION.format(name="flux-system", path="./k3s"))

    def remove(self):
        """Deletes the custom resources while the controller can still remove their finalizers."""
        definitions = json.dumps({"apiVersion": "v1", "kind": "List", "items": list(platforms.definitions("flux"))})
        try:
            for cluster in self._clusters:
                cluster.kubectl("delete", "kustomizations", "--all", "--namespace=flux-system")
                cluster.kubectl("delete", "--filename=-", stdin=definitions)
        finally:
            self.git.stop()
