"""The scripts in `talos/helm/`, run with Helm 3 and Helm 4 on a release of which Talos has only a part."""

import json
import os
import subprocess
from contextlib import closing
from itertools import count

import pytest

from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.assignment.objects import read_objects
from portkey_migrate.moves.rebuild.upgrades import files_of
from portkey_migrate.systems.helm import RELEASE
from portkey_migrate.systems.kube.api import Kube
from portkey_migrate.systems.kube.helm_values import read_values
from portkey_migrate.systems.local.real import RealClock, RealTransport
from portkey_migrate.systems.settings import KubeContext
from tests.e2e import programs as real_programs
from tests.servers.conformance.crds import definition_of

ADDRESS = "192.0.2.80"
CHART = """
apiVersion: v1
kind: Service
metadata: {name: edge, annotations: {metallb.io/loadBalancerIPs: {{ .Values.address }}, note: {{ .Values.note }}}}
spec: {type: LoadBalancer, loadBalancerIP: {{ .Values.address }}, ports: [{port: 80}]}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: for.k3s}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: for-k3s, namespace: {{ .Release.Namespace }}}}
---
{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: root}, spec: {project: of-k3s}}
"""
POOL = "---\n{apiVersion: example.org/v1, kind: Pool, metadata: {name: lan}}\n"
_NUMBERS = count()


class Owner:
    """Has the release `edge` as the copy leaves it: with the revision of K3s, and without the address and one ConfigMap."""

    def __init__(self, cluster, packages, folder):
        self.cluster = cluster
        self.folder = folder
        self.namespace = f"edge-{next(_NUMBERS)}"
        path = f"{real_programs.conda_folder(packages) / 'bin'}:{real_programs.find('kubectl').parent}:{os.defpath}"
        self._environment = {"PATH": path, "HOME": str(folder), "KUBECONFIG": str(cluster.kubeconfig)}

    def run(self, *command, status=0):
        result = subprocess.run(command, env=self._environment, cwd=self.folder, capture_output=True, text=True, check=False)
        assert result.returncode == status, result.stderr
        return result.stderr if status else result.stdout

    def kubectl(self, *arguments):
        return self.run("kubectl", f"--namespace={self.namespace}", *arguments)

    def install(self, template):
        (self.folder / "chart/templates").mkdir(parents=True)
        (self.folder / "chart/Chart.yaml").write_text("{apiVersion: v2, name: edge, version: 1.0.0}")
        (self.folder / "chart/templates/all.yaml").write_text(template)
        self.run("helm", "install", "edge", "./chart", f"--namespace={self.namespace}", "--create-namespace", f"--set=address={ADDRESS},note=first")
        without_address = {"metadata": {"annotations": {"metallb.io/loadBalancerIPs": None}}, "spec": {"loadBalancerIP": None}}
        self.kubectl("patch", "service/edge", "--type=merge", f"--patch={json.dumps(without_address)}")
        self.kubectl("patch", "application/root", "--type=merge", '--patch={"spec": {"project": "of-talos"}}')
        self.kubectl("delete", "configmap/for.k3s")
        self.kubectl("annotate", "secret/sh.helm.release.v1.edge.v1", f"{MADE_BY}=pm-1")

    def write_files(self, chart):
        release = ObjectKey(RELEASE, self.namespace, "edge")
        with closing(Kube("target", KubeContext(str(self.cluster.kubeconfig), self.cluster.name), RealTransport(), RealClock())) as kube:
            files = files_of(release, read_values(kube, release), chart, read_objects(kube))
        for path, text in files.items():
            (self.folder / "for talos" / path).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / "for talos" / path).write_text(text)

    def upgrade(self, *arguments, status=0):
        return self.run("sh", "for talos/upgrade.sh", self.cluster.name, *arguments, status=status)

    def assert_only_the_note_has_changed(self, note):
        service = json.loads(self.kubectl("get", "service/edge", "--output=json"))
        assert ADDRESS not in str(service)
        assert service["metadata"]["annotations"]["note"] == note
        assert self.kubectl("get", "configmaps", "--output=name").split() == ["configmap/for-k3s"]
        assert self.kubectl("get", "application/root", "--output=jsonpath={.spec.project}") == "of-talos"


@pytest.fixture(params=[real_programs.HELM_3_PACKAGES, real_programs.CONDA_PACKAGES], ids=["helm3", "helm4"])
def owner(request, cluster_without_controllers, tmp_path):
    return Owner(cluster_without_controllers, request.param, tmp_path)


def test_upgrade_neither_requests_the_address_nor_creates_what_stayed(owner):
    owner.install(CHART)
    owner.write_files(None)
    for note in ("second", "third"):
        owner.upgrade("./chart", f"--set=address={ADDRESS},note={note}")
        owner.assert_only_the_note_has_changed(note)


def test_release_with_a_kind_that_talos_lacks_is_upgraded_after_the_printed_command(owner):
    (owner.folder / "crd.json").write_text(json.dumps(definition_of("Pool", "example.org", "v1", status=False)))
    owner.kubectl("apply", "--filename=crd.json")
    owner.kubectl("wait", "--for=condition=Established", "--filename=crd.json")
    owner.install(CHART + POOL)
    owner.kubectl("delete", "--filename=crd.json")
    owner.write_files(("./chart",))

    owner.run("sh", "-c", owner.upgrade(status=1).splitlines()[-1])
    owner.upgrade()
    owner.assert_only_the_note_has_changed("first")
    owner.upgrade("--set=note=second")
    owner.assert_only_the_note_has_changed("second")
