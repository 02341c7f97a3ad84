"""On a real API server, the owner's unchanged manifest cannot take a copied `hostPath` away from its app."""

import json
import subprocess
import time
from contextlib import closing
from dataclasses import replace
from itertools import count

import pytest

from portkey_migrate.apps.pods.folder_mounts import mounts_of_claims
from portkey_migrate.core.model import Change, Member, Ref, Volume
from portkey_migrate.core.model.ways import COPY
from portkey_migrate.data.volumes.host_path_fence import fence_host_paths
from portkey_migrate.systems.kube.api import Kube
from portkey_migrate.systems.local.real import RealClock, RealTransport
from portkey_migrate.systems.settings import KubeContext
from tests.e2e.programs import CONDA_PACKAGES, HELM_3_PACKAGES, conda_folder, find
from tests.support.inventories import inventory_with
from tests.support.two_clusters import TwoClusters

OLD = {"hostPath": {"path": "/srv/my wiki/"}}
NEW = {"persistentVolumeClaim": {"claimName": "wiki-srv"}}
REMEDY = "Mount the PVC wiki-srv in place of the hostPath /srv/my wiki"
_NUMBERS = count()


def workload(volume, kind="Deployment", name="wiki", image="wiki:1"):
    pods = {"containers": [{"name": "wiki", "image": image}], "volumes": [{"name": "data", **volume}] if volume else []}
    labels = {"app": name}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pods}}
    if kind == "CronJob":
        spec = {"schedule": "@daily", "jobTemplate": {"spec": {"template": {"spec": {**pods, "restartPolicy": "Never"}}}}}
    return {"apiVersion": "batch/v1" if kind == "CronJob" else "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


class Talos:
    """Has a namespace for the app. The owner's tools return what they print for a failure."""

    def __init__(self, cluster, kube, folder):
        self.cluster, self.kube, self.folder = cluster, kube, folder
        self.namespace = f"fenced-{next(_NUMBERS)}"
        volume = Volume(self.namespace, "wiki-srv", "", "1Gi", "", way=COPY, folder="/srv/my wiki", inner_folders=("/srv/my wiki/files",))
        members = tuple(Member(kind, "wiki", 1, self.namespace) for kind in ("Deployment", "StatefulSet", "CronJob"))
        self.inventory = inventory_with(*members, name="wiki", volumes=(volume,))
        two = TwoClusters([], [])
        two.systems = {"target": kube}
        self.context = two.context(self.inventory)
        self.send(Change(Ref("target", "Namespace", "", self.namespace), None, {}))

    def send(self, change):
        self.kube.send(change, self.context.get(change.ref), f"{next(_NUMBERS)}")

    def live(self):
        return self.context.get(Ref("target", "Deployment", self.namespace, "wiki")).object

    def mount_the_claim(self):
        fields = mounts_of_claims("Deployment", self.live(), self.namespace, self.inventory)
        self.send(Change(Ref("target", "Deployment", self.namespace, "wiki"), {}, fields))

    def fence(self):
        for step in fence_host_paths(self.inventory):
            self.send(step.first_change(self.context.get(step.ref(self.context)), self.context))
        for _ in range(300):  # the API server loads a policy after a moment
            if self.kubectl(workload(OLD, "StatefulSet"), "--dry-run=server"):
                return
            time.sleep(0.1)
        pytest.fail("the policy refuses nothing")

    def kubectl(self, manifest, *options):
        return self._failure(find("kubectl"), "apply", "-f", "-", *options, stdin=json.dumps(manifest))

    def helm(self, manifest, packages):
        (self.folder / "templates").mkdir(exist_ok=True)
        (self.folder / "Chart.yaml").write_text("{apiVersion: v2, name: wiki, version: 1.0.0}")
        (self.folder / "templates/wiki.yaml").write_text(json.dumps(manifest))
        return self._failure(conda_folder(packages) / "bin/helm", "upgrade", "--install", "wiki", self.folder)

    def _failure(self, *command, stdin=""):
        place = [f"--kubeconfig={self.cluster.kubeconfig}", f"--namespace={self.namespace}"]
        result = subprocess.run([*command, *place], input=stdin, capture_output=True, text=True, check=False)
        return result.stderr if result.returncode else ""


TOOLS = {
    "kubectl": Talos.kubectl,
    "kubectl-server-side": lambda talos, manifest: talos.kubectl(manifest, "--server-side"),
    "helm-3": lambda talos, manifest: talos.helm(manifest, HELM_3_PACKAGES),
    "helm-4": lambda talos, manifest: talos.helm(manifest, CONDA_PACKAGES),
}


@pytest.fixture
def talos(cluster_without_controllers, tmp_path_factory):
    cluster = cluster_without_controllers
    with closing(Kube("target", KubeContext(str(cluster.kubeconfig), cluster.name), RealTransport(), RealClock())) as kube:
        yield Talos(cluster, kube, tmp_path_factory.mktemp("chart"))


@pytest.mark.parametrize("tool", TOOLS)
def test_unchanged_manifest_fails_and_the_corrected_one_is_applied(talos, tool):
    """A server-side apply keeps the PVC, which it does not manage, so the validation of the object refuses it before the policy does."""
    deploy = TOOLS[tool]
    assert deploy(talos, workload(OLD)) == ""
    talos.mount_the_claim()
    talos.fence()
    before = talos.live()["spec"]

    refusal = "may not specify more than 1 volume type" if tool in ("kubectl-server-side", "helm-4") else REMEDY
    assert refusal in deploy(talos, workload(OLD, image="wiki:2"))
    assert talos.live()["spec"] == before

    assert deploy(talos, workload(NEW, image="wiki:2")) == ""
    assert talos.live()["spec"]["template"]["spec"]["volumes"] == [{"name": "data", **NEW}]


def test_only_the_moved_paths_of_the_app_are_refused(talos):
    talos.fence()
    assert REMEDY in talos.kubectl(workload(OLD, "CronJob"))
    assert "its subPath files in place of /srv/my wiki/files" in talos.kubectl(workload({"hostPath": {"path": "/srv/my wiki/files"}}))
    assert talos.kubectl(workload({"hostPath": {"path": "/srv/my wiki2"}})) == ""
    assert talos.kubectl(workload(None, "CronJob")) == ""
    assert talos.kubectl(workload(OLD, name="neighbour")) == ""


def test_time_zone_of_the_node_is_refused_where_a_config_map_has_replaced_it(talos):
    talos.inventory = replace(talos.inventory, timezone="Europe/Berlin", zone_mounts=(f"Deployment/{talos.namespace}/wiki",))
    talos.context.inventory = talos.inventory
    talos.fence()
    for path in ("/etc/localtime", "/etc/timezone", "/usr/share/zoneinfo/Europe/Berlin"):
        assert "Mount the ConfigMap wiki-local-time" in talos.kubectl(workload({"hostPath": {"path": path}}))
    assert talos.kubectl(workload({"hostPath": {"path": "/usr/share/zoneinfo/Etc/UTC"}})) == ""
    assert talos.kubectl(workload({"hostPath": {"path": "/etc/localtime"}}, "CronJob")) == ""


def test_workload_that_has_the_host_path_already_can_be_stopped(talos):
    assert talos.kubectl(workload(OLD)) == ""
    talos.fence()
    talos.send(Change(Ref("target", "Deployment", talos.namespace, "wiki"), {}, {"spec.replicas": 0}))
    assert talos.live()["spec"]["replicas"] == 0
