"""Charts in the operator's own repository, and a test of the storage that they install."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from portkey_migrate.commands.session.session import load_plan
from portkey_migrate.lab.connection import kubeconfig
from portkey_migrate.lab.environment import with_server_defaults
from portkey_migrate.lab.objects.store import Writer
from tests.lab.platform.conftest import Cluster

CERT_MANAGER = "https://github.com/cert-manager/cert-manager/releases/download/v1.19.3/cert-manager.crds.yaml"
ROOK = "https://raw.githubusercontent.com/rook/rook/v1.19.1/deploy/examples/crds.yaml"
SNAPSHOTS = "https://github.com/kubernetes-csi/external-snapshotter/"


@pytest.fixture
def repository(ready: Cluster) -> Path:
    """The checkout that the lab's settings name."""
    settings = yaml.safe_load(kubeconfig.write(ready.world, ready.folder)["settings"].read_text())
    return Path(settings["repo"])


def _install(cluster: Cluster, chart: Path, *options: str) -> dict[str, Any]:
    argv = ["helm", "upgrade", "--install", chart.name, str(chart), "--dependency-update", "--namespace", chart.name, "--create-namespace"]
    return cluster(*argv, "--kube-context", "target", *options)


def test_dependencies_have_to_be_fetched(ready: Cluster, repository: Path) -> None:
    argv = ["helm", "upgrade", "--install", "metrics-server", str(repository / "system" / "metrics-server"), "--kube-context", "target"]
    assert "found in Chart.yaml, but missing in charts/ directory: metrics-server" in ready.error(*argv)
    ready.ok(*argv, "--dependency-update")


def test_chart_with_its_own_namespace_needs_to_take_ownership(ready: Cluster, repository: Path) -> None:
    """Its Pods may use the host then."""
    assert 'Namespace "kured" in namespace "" exists and cannot be imported' in _install(ready, repository / "system" / "kured")["stderr"]
    assert _install(ready, repository / "system" / "kured", "--take-ownership", "--wait")["code"] == 0


def test_chart_cannot_use_definitions_from_its_own_templates(ready: Cluster, repository: Path) -> None:
    chart = repository / "system" / "cert-manager"
    assert 'no matches for kind "ClusterIssuer"' in _install(ready, chart)["stderr"]
    ready.kubectl("apply", "--server-side", "--filename", CERT_MANAGER)
    assert "exists and cannot be imported" in _install(ready, chart)["stderr"]
    assert _install(ready, chart, "--take-ownership", "--wait")["code"] == 0
    assert ready.kubectl("get", "clusterissuer", "-o", "name") == "clusterissuer.cert-manager.io/letsencrypt-prod\n"


def test_storage_carries_a_write_through_a_snapshot(ready: Cluster, repository: Path) -> None:
    """A Pod writes, and another one reads it from the restored volume."""
    ready.kubectl("apply", "--server-side", "--kustomize", f"{SNAPSHOTS}client/config/crd?ref=v8.2.0")
    ready.kubectl("apply", "--server-side", "--kustomize", f"{SNAPSHOTS}deploy/kubernetes/snapshot-controller?ref=v8.2.0")
    ready.kubectl("apply", "--server-side", "--filename", ROOK)
    assert _install(ready, repository / "system" / "rook-ceph", "--take-ownership", "--wait")["code"] == 0
    marked = {"metadata": {"annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}
    ready.kubectl(
        "apply", "-f", "-", stdin=yaml.safe_dump({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", **_named("ceph-block", marked)})
    )
    for name in ("rook-csi-rbd-node", "rook-csi-rbd-provisioner"):
        ready.kubectl("apply", "-f", "-", stdin=yaml.safe_dump(ready.world.store.get("source", "Secret", "rook-ceph", name)))
    snapshot_class = {"apiVersion": "snapshot.storage.k8s.io/v1", "kind": "VolumeSnapshotClass", "metadata": {"name": "ceph-block"}, "driver": "x"}
    ready.kubectl("apply", "-f", "-", stdin=yaml.safe_dump(snapshot_class))

    def create(api_version: str, kind: str, name: str, spec: dict[str, Any]) -> None:
        ready.kubectl("apply", "-f", "-", stdin=yaml.safe_dump({"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, "spec": spec}))

    def run(name: str, claim: str, command: str) -> str:
        container = {"name": "main", "image": "docker.io/library/busybox:1.37.0", "command": ["sh", "-ec", command]}
        volume = {"name": "data", "persistentVolumeClaim": {"claimName": claim}}
        create("v1", "Pod", name, {"restartPolicy": "Never", "containers": [container], "volumes": [volume]})
        phase = ["get", "pod", name, "-o", "jsonpath={.status.phase}"]
        ready.wait_for(lambda: ready.kubectl(*phase) in ("Succeeded", "Failed"), within=200)
        return ready.kubectl(*phase)

    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    create("v1", "PersistentVolumeClaim", "written", claim)
    assert run("writer", "written", "echo hello > /data/test; sync") == "Succeeded"
    create("snapshot.storage.k8s.io/v1", "VolumeSnapshot", "snapshot", {"source": {"persistentVolumeClaimName": "written"}})
    source = {"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "snapshot"}
    create("v1", "PersistentVolumeClaim", "restored", {**claim, "dataSource": source})
    assert run("reader", "restored", "grep -x hello /data/test") == "Succeeded"
    assert run("other-reader", "restored", "grep -x goodbye /data/test") == "Failed"


def test_pods_with_an_owner_run_until_it_ends_them(ready: Cluster) -> None:
    """Such as the runners of GitHub's workflows."""
    world, owner = ready.world, {"kind": "EphemeralRunner", "name": "runner", "uid": "1", "controller": True}
    spec = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "ghcr.io/actions/actions-runner:2.330.0"}]}
    for name, owners in (("alone", []), ("runner", [owner])):
        metadata = {"name": name, "namespace": "default", "ownerReferences": owners}
        pod = with_server_defaults(world, "target", {"kind": "Pod", "metadata": metadata, "spec": spec})
        world.store.create("target", "Pod", pod, Writer("somebody"))
    ready.wait(60)
    assert ready.kubectl("get", "pods", "-o", "jsonpath={.items[*].status.phase}") == "Succeeded Running"


def _named(name: str, rest: dict[str, Any]) -> dict[str, Any]:
    return {**rest, "metadata": {"name": name, **rest["metadata"]}}


def test_second_pass_of_an_installation_finds_its_definitions(ready, repository, repo):
    """It is an upgrade, which installs none from the folders `crds`."""
    tasks = load_plan(repo / "tests/releases/9ab15901/shipped").tasks
    for name in ("install-crds", "install-cert-manager", "install-intel-gpu"):
        for command in (*tasks[name].commands.run, tasks[name].commands.done):
            ready.ok(*(word.replace("{target}", "target").replace("{repo}", str(repository)) for word in command))
            ready.wait(30)
