"""A Helm repository on the operator's computer, with small charts in place of those that a plan of `migrate init` names.

Traefik, local-path-provisioner, Flux and Argo CD have the manifests in `platform/`. Cilium cannot load its programs in the
user namespace of a Talos node, so its chart has kube-proxy and the definitions that the plan needs.
The charts of cert-manager, metrics-server and VolSync have a Pod that does nothing. The versions of `secret_controllers.py` are the real charts.
"""

import json
from functools import partial
from http.server import SimpleHTTPRequestHandler
from string import Template

import yaml

from tests.e2e import programs
from tests.e2e.site import platforms, secret_controllers
from tests.e2e.site.network import COMPUTER, run

PORT = 8879
URL = f"http://{COMPUTER}:{PORT}"
NAMESPACE = "{{ .Release.Namespace }}"
IDLE_DEPLOYMENT = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ .Release.Name }}}
spec:
  selector: {matchLabels: {app: {{ .Release.Name }}}}
  template:
    metadata: {labels: {app: {{ .Release.Name }}}}
    spec: {containers: [{name: idle, image: "registry.k8s.io/pause:3.10"}]}
"""


def _local_path():
    """Takes the folder from the value `nodePathMap`. Like the chart of the plan, it leaves its namespace to the operator."""
    folder = "{{ first (first .Values.nodePathMap).paths }}"
    return Template(_without_namespace("local-path")).safe_substitute(storage_namespace=NAMESPACE, storage_folder=folder, volume_type="hostPath")


def _traefik():
    """Takes further entry points from the value `ports`, and its environment from `env`."""
    for_each_port = "{{ range $name, $port := .Values.ports }}%s{{ end }}"
    additions = {
        "- --ping=true": for_each_port % "\n        - --entryPoints.{{ $name }}.address=:{{ $port.port }}/tcp",
        "targetPort: websecure}": for_each_port % ", {name: {{ $name }}, port: {{ $port.exposedPort }}, targetPort: {{ $port.port }} }",
        "      - name: traefik": "\n        env: {{ .Values.env | default list | toJson }}",
    }
    template = (platforms.MANIFESTS / "traefik.yaml").read_text().replace("kube-system", NAMESPACE)
    for place, addition in additions.items():
        template = template.replace(place, place + addition)
    return template


def _cert_manager():
    """`migrate` knows a product by the name of its image."""
    return IDLE_DEPLOYMENT.replace("registry.k8s.io/pause:3.10", "quay.io/jetstack/cert-manager-idle:{{ .Chart.Version }}")


def cilium_definitions():
    definitions = list(platforms.definitions("cilium"))
    for definition in definitions:
        definition["spec"]["scope"] = "Cluster"
    return yaml.safe_dump_all(definitions)


def _cilium():
    return f"{cilium_definitions()}---\n{(platforms.MANIFESTS / 'cilium.yaml').read_text()}"


def _without_namespace(component):
    return (platforms.MANIFESTS / f"{component}.yaml").read_text().partition("\n---\n")[2]


TEMPLATES = {"cert-manager": _cert_manager, "cilium": _cilium, "local-path-provisioner": _local_path, "traefik": _traefik}
TEMPLATES |= dict.fromkeys(("metrics-server", "volsync"), lambda: IDLE_DEPLOYMENT)
TEMPLATES |= {"argo-cd": partial(_without_namespace, "argocd"), "flux2": partial(_without_namespace, "flux")}
#: The components whose definitions a chart has in its folder `crds`.
DEFINED = {"argo-cd": ["argocd"], "flux2": ["flux", "helm-controller"]} | {name: [name] for name in ("cert-manager", "traefik", "volsync")}


class _Files(SimpleHTTPRequestHandler):
    def log_message(self, *_arguments):
        pass


def use_in_plan(folder):
    """Replaces the address of each chart in the plan, as the owner of a mirror would. Returns the version of each chart."""
    versions = {}
    for file in (folder / "phases").glob("[0-9]*.yaml"):
        phase = yaml.safe_load(file.read_text())
        for task in (row for row in phase["do"] if "run" in row):
            for words in task["run"] if isinstance(task["run"][0], list) else [task["run"]]:
                if "--repo" in words:
                    at = words.index("--repo")
                    versions[words[at - 1]] = words[words.index("--version") + 1]
                    words[at + 1] = URL
        file.write_text(yaml.safe_dump(phase, sort_keys=False))
    return versions


def serve(site, folder, versions, **own_templates):
    """Packages the charts, and serves them at `URL`. Returns the server."""
    package(folder, versions, **own_templates)
    return site.serve(PORT, partial(_Files, directory=folder))


def package(folder, versions, **own_templates):
    """Adds each chart to the repository in the folder, in the version that `versions` has for its name."""
    helm = partial(run, programs.find("helm"), env={"HOME": str(folder)}, cwd=folder)
    for name, version in versions.items():
        if secret_controllers.VERSIONS.get(name) == version:
            secret_controllers.write_chart(name, folder / name)
        else:
            _write_chart(folder, name, version, (TEMPLATES | own_templates)[name]())
        helm("package", name)
    helm("repo", "index", ".", "--url", URL)


def _write_chart(folder, name, version, template):
    files = {
        "Chart.yaml": json.dumps({"apiVersion": "v2", "name": name, "version": version}),
        "templates/all.yaml": template,
    }
    if name in DEFINED:
        files["crds/all.yaml"] = yaml.safe_dump_all(definition for component in DEFINED[name] for definition in platforms.definitions(component))
    for path, text in files.items():
        (folder / name / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / name / path).write_text(text)
