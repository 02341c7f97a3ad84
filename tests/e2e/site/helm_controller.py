"""A test double for Flux' helm-controller, around the real helm.

It follows `suspend`, `dependsOn`, `values` and `valuesFrom`, labels what it deploys, and uninstalls a release with its HelmRelease. It upgrades only
if the chart or the values have changed. It has no drift detection, no remediation, and only charts of a HelmRepository.
"""

import base64
import hashlib
import json
import sys
from functools import reduce

import yaml

from tests.e2e import programs
from tests.e2e.operating import merged
from tests.e2e.site.flux import SOURCES, is_ready, report
from tests.e2e.site.network import run
from tests.e2e.site.waiting import Repeated

API = "/apis/helm.toolkit.fluxcd.io/v2"
FINALIZER = "finalizers.fluxcd.io"
POST_RENDERER = """\
import sys, yaml
manifests = list(filter(None, yaml.safe_load_all(sys.stdin)))
for manifest in manifests:
    origin = {"helm.toolkit.fluxcd.io/namespace": sys.argv[1], "helm.toolkit.fluxcd.io/name": sys.argv[2]}
    manifest["metadata"]["labels"] = manifest["metadata"].get("labels", {}) | origin
yaml.safe_dump_all(manifests, sys.stdout)
"""


class NotReady(Exception):
    """Its arguments are the reason and the message of the condition Ready."""


def _path(api, resource, reference, namespace=None):
    return f"{api}/namespaces/{reference.get('namespace', namespace)}/{resource}/{reference['name']}"


class HelmController:
    def __init__(self, cluster):
        self._cluster, self._home = cluster, cluster.folder / "helm"
        plugin = self._home / ".local/share/helm/plugins/origin"
        plugin.mkdir(parents=True, exist_ok=True)
        (plugin / "origin.py").write_text(POST_RENDERER)
        runtime = {"runtime": "subprocess", "runtimeConfig": {"platformCommand": [{"command": sys.executable, "args": [str(plugin / "origin.py")]}]}}
        (plugin / "plugin.yaml").write_text(
            json.dumps({"apiVersion": "v1", "type": "postrenderer/v1", "name": "origin", "version": "1.0.0", **runtime})
        )
        self._loop = Repeated(self._reconcile_all, 2)

    def _reconcile_all(self):
        for listed in (self._cluster.get(f"{API}/helmreleases") or {}).get("items", ()):
            path = _path(API, "helmreleases", listed["metadata"])
            if release := self._cluster.get(path):  # it can have been suspended while helm ran for another one
                try:
                    self._reconcile(path, release)
                except NotReady as error:
                    report(self._cluster, path, release, *error.args)

    def _reconcile(self, path, release):
        metadata, is_suspended = release["metadata"], release["spec"].get("suspend")
        if "deletionTimestamp" in metadata:
            if not is_suspended:
                self._helm(release, "uninstall", "--ignore-not-found")
            self._cluster.patch(path, {"metadata": {"finalizers": None}})
            return
        if not metadata.get("finalizers"):
            self._cluster.patch(path, {"metadata": {"finalizers": [FINALIZER]}})
        if not is_suspended:
            report(self._cluster, path, release, "UpgradeSucceeded", "Helm upgrade succeeded", **self._upgrade(release))

    def _upgrade(self, release):
        """Returns the fields of the status that say what is deployed."""
        namespace, chart = release["metadata"]["namespace"], release["spec"]["chart"]["spec"]
        for dependency in release["spec"].get("dependsOn", ()):
            if not is_ready(self._cluster.get(_path(API, "helmreleases", dependency, namespace))):
                raise NotReady("DependencyNotReady", f"dependency {dependency['name']} is not ready")
        repository = self._cluster.get(_path(SOURCES, "helmrepositories", chart["sourceRef"], namespace))
        if not is_ready(repository):
            raise NotReady("SourceNotReady", f"HelmRepository {chart['sourceRef']['name']} is not ready")
        values = json.dumps(self._values(release), sort_keys=True)
        wanted = {"lastAttemptedRevision": chart["version"], "lastAttemptedConfigDigest": f"sha256:{hashlib.sha256(values.encode()).hexdigest()}"}
        if not wanted.items() <= release.get("status", {}).items():
            source = (chart["chart"], f"--repo={repository['spec']['url']}", f"--version={chart['version']}")
            labels = ("--post-renderer=origin", f"--post-renderer-args={namespace}", f"--post-renderer-args={release['metadata']['name']}")
            as_helm_3 = ("--server-side=false", "--wait=legacy")
            self._helm(release, "upgrade", *source, "--install", "--take-ownership", "--values=-", *labels, *as_helm_3, stdin=values)
        return wanted

    def _values(self, release):
        layers = []
        for reference in release["spec"].get("valuesFrom", ()):
            holder = self._cluster.get(_path("/api/v1", f"{reference['kind'].lower()}s", reference, release["metadata"]["namespace"]))
            if holder is None:
                raise NotReady("ValuesError", f"{reference['kind']} {reference['name']} not found")
            text = holder["data"][reference.get("valuesKey", "values.yaml")]
            layers.append(yaml.safe_load(base64.b64decode(text) if reference["kind"] == "Secret" else text))
        return reduce(merged, [*layers, release["spec"].get("values", {})], {})

    def _helm(self, release, verb, *arguments, stdin=""):
        place = (f"--namespace={release['metadata']['namespace']}", f"--kubeconfig={self._cluster.kubeconfig}")
        try:
            run(programs.find("helm"), verb, release["metadata"]["name"], *arguments, *place, env={"HOME": str(self._home)}, input=stdin)
        except ChildProcessError as error:
            raise NotReady(f"{verb.title()}Failed", str(error)) from error

    def stop(self):
        self._loop.stop()
