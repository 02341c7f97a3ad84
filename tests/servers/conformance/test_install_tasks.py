"""The install tasks that `migrate init` writes or has written, with Helm 3 and 4, kubectl and two API servers. No Pod runs."""

import json
import re
import subprocess
import sys
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
import yaml

from tests.e2e.operating import PLAN_NAME, Operator
from tests.e2e.programs import CONDA_PACKAGES, HELM_3_PACKAGES, conda_folder
from tests.e2e.releases import stopped_chart
from tests.e2e.site.platforms import definitions
from tests.e2e.site.waiting import Repeated
from tests.servers.conformance.cluster import Cluster

NODES = {"source": {"kubeletVersion": "v1.34.3+k3s1"}, "target": {"kubeletVersion": "v1.34.3", "osImage": "Talos (v1.12.11)"}}
VALUES_ON_K3S = {
    "image": {"repository": "rancher/mirrored-library-traefik", "tag": "3.7.12"},
    "providers": {"kubernetesGateway": {"enabled": True}},
    "globalArguments": ["--outdated"],
}
DOWNLOAD = {"task": "download-charts"}
GATEWAY = "{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: traefik-gateway}}"
SETTINGS = """\
apiVersion: v1
kind: Secret
metadata: {name: settings}
data:
  password: {{ randAlphaNum 12 | b64enc }}
  {{ if .Values.dropped }}dropped: MQ=={{ end }}
"""
VERSION_LIMIT = """\
{{ if semverCompare ">3.7.1" (.Values.versionOverride | default .Values.image.tag) }}
{{ fail "this chart only supports Traefik Proxy up to v3.7.1." }}
{{ end }}
"""


class Owner(Operator):
    """Has a chart repository with the files of `charts`."""

    def __init__(self, folder, clusters, helm):
        super().__init__(folder, f"{Path(sys.executable).parent}:{helm.parent}", clusters)
        self.charts = folder / "charts"
        self.repository = ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=self.charts))
        threading.Thread(target=self.repository.serve_forever, daemon=True).start()

    def run(self, command, stdin=None):
        return subprocess.run(command.split(), input=json.dumps(stdin), env=self.environment, stdout=subprocess.PIPE, text=True, check=True).stdout

    def create(self, side, objects):
        self.run(f"kubectl --context={side} create --validate=false --filename=-", {"apiVersion": "v1", "kind": "List", "items": list(objects)})

    def publish(self, chart, version):
        self.run(f"helm package {chart} --version={version} --destination={self.charts}")
        self.run(f"helm repo index {self.charts}")
        return self.charts / f"{chart.name}-{version}.tgz"

    def init(self, options="--target-context target"):
        """Returns the tasks that `migrate init` writes, by name and with this repository."""
        self.migrate(f"init --source-context source {options}")
        tasks = {}
        for file in sorted(self.folder.glob("phases/[0-9]*.yaml")):
            text = re.sub(r'https://[^"]+', f"http://127.0.0.1:{self.repository.server_port}", file.read_text())
            tasks |= {row["task"]: row for row in yaml.safe_load(text)["do"] if "task" in row}
        return tasks

    def helm_task(self, release, namespace, version, *options):
        """The task with which the plans of 0.4.0 install Traefik."""
        chart = ["traefik", "--repo", f"http://127.0.0.1:{self.repository.server_port}", "--version", version]
        place = ["--namespace", namespace, "--create-namespace", "--values", f"k3s:release/{namespace}/{release}"]
        return {"task": "install-traefik", "run": ["helm", "upgrade", "--install", release, *chart, *place, *options, "--kube-context", "{target}"]}

    def advance(self, *tasks, status=0):
        """Runs a plan with only these tasks."""
        for file in self.folder.glob("phases/[0-9]*.yaml"):
            file.unlink()
        self.edit("1-platform.yaml", {"goal": "Talos has its platform", "do": list(tasks)})
        return self.migrate("advance phase 1-platform", status=status, answer=lambda asked: PLAN_NAME if asked.endswith("to confirm:") else "y")


@pytest.fixture(params=[3, 4], ids="helm{}".format)
def owner(request, supervisor, programs, tmp_path):
    clusters = Cluster.start_all(supervisor, programs, [f"{side}-{tmp_path.name}" for side in NODES], controllers=False)
    owner = Owner(tmp_path, clusters, conda_folder(HELM_3_PACKAGES if request.param == 3 else CONDA_PACKAGES) / "bin/helm")
    assert owner.run("helm version --short").startswith(f"v{request.param}."), "`make e2e` installs both versions of Helm"
    for cluster, (side, info) in zip(clusters, NODES.items(), strict=True):
        owner.run(f"kubectl config rename-context {cluster.name} {side}")
        owner.create(side, [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": side}, "status": {"nodeInfo": info}}])
    yield owner
    owner.repository.shutdown()
    owner.repository.server_close()
    for cluster in clusters:
        cluster.stop()


def test_traefik_of_k3s_is_installed_from_a_stricter_chart(owner, tmp_path):
    """The published chart limits the version of Traefik, refuses outdated values, lacks the definition of its Gateway, and has an older one."""
    chart = stopped_chart(tmp_path, "traefik", "{{ .Values.image.repository }}:{{ .Values.image.tag }}")
    (chart / "templates/gateway.yaml").write_text(GATEWAY)
    owner.clusters[0].define(tuple(definitions("gateway")))
    owner.run(f"helm install traefik {owner.publish(chart, '40.1.4+up40.1.0')} --kube-context=source -n kube-system --values=-", VALUES_ON_K3S)
    (chart / "templates/limit.yaml").write_text(VERSION_LIMIT)
    (chart / "values.schema.json").write_text(json.dumps({"properties": {"globalArguments": False}}))
    *_, older = definitions("gateway")
    del older["spec"]["versions"][1]
    (chart / "crds").mkdir()
    (chart / "crds/older.yaml").write_text(json.dumps(older))
    owner.publish(chart, "40.1.0")
    owner.init()
    download, install = DOWNLOAD, owner.helm_task("traefik", "kube-system", "40.1.0", "--skip-schema-validation")
    install["overrides"] = {"versionOverride": "v3.7.1"}
    install["done"] = ["kubectl", "--context", "{target}", "--namespace=kube-system", "get", "gateway/traefik-gateway"]

    # Plans of earlier releases lack both additions.
    with_schema = [word for word in install["run"] if word != "--skip-schema-validation"]
    assert "add --skip-schema-validation" in owner.advance(download, install | {"run": with_schema}, status=6)
    assert "add `versionOverride`" in owner.advance(download, install | {"overrides": {}}, status=6)

    copies = [f"CustomResourceDefinition/{found['metadata']['name']}" for found in definitions("gateway")]
    owner.advance(download, {"task": "copy-gateway-api", "copies": copies}, install)
    values = json.loads(owner.run("helm get values traefik --kube-context=target -n kube-system --output=json"))
    assert values == VALUES_ON_K3S | {"versionOverride": "v3.7.1"}
    assert owner.run(f"kubectl --context=target get crd/{older['metadata']['name']} --output=jsonpath={{.spec.versions[*].name}}") == "v1beta1 v1"


def test_traefik_of_k3s_is_copied_without_its_chart_and_helm_can_upgrade_it(owner, tmp_path):
    """Only K3s has the chart in this version."""
    chart = stopped_chart(tmp_path, "traefik", "{{ .Values.image.repository }}:{{ .Values.image.tag }}")
    (chart / "templates/gateway.yaml").write_text(GATEWAY)
    (chart / "templates/more.yaml").write_text(SETTINGS)
    owner.clusters[0].define(tuple(definitions("gateway")))
    archive = owner.publish(chart, "40.1.4+up40.1.0").rename(tmp_path / "of-k3s.tgz")
    owner.run(f"helm install traefik {archive} --kube-context=source -n kube-system --values=- --set=dropped=1", VALUES_ON_K3S)
    owner.run("kubectl --context=source -n kube-system set env deployment/traefik BY_HAND=hunter2")
    tasks = owner.init()
    assert "install-traefik" not in tasks
    screen = owner.advance(tasks["copy-platform"])

    def on_both(what):
        return [json.loads(owner.run(f"kubectl --context={side} -n kube-system get {what} --output=json")) for side in NODES]

    for what, field in (("deployment/traefik", "spec"), ("secret/settings", "data"), ("gateway/traefik-gateway", "apiVersion")):
        original, copy = on_both(what)
        assert copy[field] == original[field], what
    written = "".join(file.read_text(errors="replace") for file in owner.folder.rglob("*") if file.is_file())
    assert "hunter2" not in written + screen
    assert json.loads(owner.run("helm get values traefik --kube-context=target -n kube-system --output=json")) == VALUES_ON_K3S | {"dropped": 1}

    owner.run("kubectl --context=source -n kube-system create configmap later --from-literal=a=1")
    owner.run("kubectl --context=source -n kube-system set env deployment/traefik --from=configmap/later")
    owner.migrate("advance task copy-platform --yes")
    for what, field in (("deployment/traefik", "spec"), ("configmap/later", "data")):
        original, copy = on_both(what)
        assert copy[field] == original[field], what

    owner.run(f"helm upgrade traefik {archive} --kube-context=target -n kube-system --values=- --set=image.tag=3.7.13", VALUES_ON_K3S)
    assert on_both("deployment/traefik")[1]["spec"]["template"]["spec"]["containers"][0]["image"].endswith(":3.7.13")
    assert [[*secret["data"]] for secret in on_both("secret/settings")] == [["dropped", "password"], ["password"]]


def test_pool_waits_for_the_definitions_that_cilium_creates_after_helm_has_ended(owner, tmp_path):
    install = owner.init("--strategy all-at-once")["install-cilium"]
    pool = owner.folder / "talos/load-balancer.yaml"
    pool.write_text(re.sub(r"\{ decide: .*? \}", "192.0.2.1", pool.read_text()))
    (owner.folder / "phases").rename(tmp_path / "phases-that-create-talos")
    owner.init()
    chart = stopped_chart(tmp_path, "cilium", "")
    (chart / "templates/deployment.yaml").write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: cilium}}")
    owner.publish(chart, install["run"][0][install["run"][0].index("--version") + 1])
    missing = list(definitions("cilium"))

    def define_after_a_refusal():
        if missing and any("no matches for kind" in log.read_text() for log in owner.folder.glob("state/runs/*.log")):
            owner.create("target", [missing.pop()])

    cilium_operator = Repeated(define_after_a_refusal, 0.5)
    try:
        owner.advance(install)
    finally:
        cilium_operator.stop()
    assert "talos" in owner.run("kubectl --context=target get ciliumloadbalancerippools")
    assert len(json.loads(owner.run("helm history cilium --kube-context=target -n kube-system --output=json"))) == 1
