"""The delete commands of a rollback runbook, run with the real kubectl. They delete only the recorded object."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from portkey_migrate.core.cluster.names import MADE_BY, MADE_BY_FIELD
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.systems.kube import kubectl_commands
from tests.lab.contract.client import Api
from tests.lab.contract.conftest import Eventually, _lab, api, eventually, maps, name, namespace

#: The fixtures of the contract tests. They use the lab, or the server that KUBECONFIG names.
__all__ = ["_lab", "api", "eventually", "maps", "name", "namespace"]
pytestmark = [
    pytest.mark.world("subprocess", "network", "sleep"),
    pytest.mark.skipif(shutil.which("kubectl") is None, reason="kubectl is not on this machine"),
]
KEY = "pm-1a2b-3"


def run_manual_command(api: Api, change: Change) -> subprocess.CompletedProcess[str]:
    """Run the command that the runbook contains for this change."""
    command, _look = kubectl_commands.commands_for(change, {"target": ("kubectl", "--kubeconfig", str(api.kubeconfig))})
    return subprocess.run(command, capture_output=True, text=True, check=False, timeout=100)


def deletion(kind: str, namespace: str, name: str, uid: str = "") -> Change:
    return Change(Ref("target", kind, namespace, name), {MADE_BY_FIELD: KEY}, None, uid=uid)


def create_configmap(api: Api, maps: str, name: str, **annotations: str) -> str:
    response = api.post(maps, {"metadata": {"name": name, "annotations": {key.replace("_", "-"): value for key, value in annotations.items()}}})
    assert response.status == 201
    return str(response.body["metadata"]["uid"])


def test_recorded_object_is_deleted(api: Api, namespace: str, maps: str, name: str) -> None:
    result = run_manual_command(api, deletion("ConfigMap", namespace, name, create_configmap(api, maps, name)))
    assert (result.returncode, result.stdout, result.stderr) == (0, "", "")
    assert api.get(f"{maps}/{name}").status == 404


def test_recreated_object_of_the_same_name_is_kept(api: Api, namespace: str, maps: str, name: str) -> None:
    recorded_uid = create_configmap(api, maps, name)
    api.delete(f"{maps}/{name}")
    new_uid = create_configmap(api, maps, name)
    result = run_manual_command(api, deletion("ConfigMap", namespace, name, recorded_uid))
    assert result.returncode == 1
    assert "the UID in the precondition" in result.stderr
    assert api.get(f"{maps}/{name}").body["metadata"]["uid"] == new_uid


def test_without_a_recorded_uid_only_an_annotated_object_is_deleted(api: Api, namespace: str, maps: str, name: str) -> None:
    """The UID is missing if the reply to the creation was lost."""
    uid = create_configmap(api, maps, name)
    result = run_manual_command(api, deletion("ConfigMap", namespace, name))
    assert (result.returncode, "our object no longer exists" in result.stdout) == (0, True)
    assert api.get(f"{maps}/{name}").body["metadata"]["uid"] == uid
    api.merge(f"{maps}/{name}", {"metadata": {"annotations": {MADE_BY: KEY}}})
    assert run_manual_command(api, deletion("ConfigMap", namespace, name)).returncode == 0
    assert api.get(f"{maps}/{name}").status == 404


def test_namespace_is_deleted_only_if_it_is_empty(api: Api, name: str, eventually: Eventually) -> None:
    """Otherwise the message names an object in it."""
    uid = api.post("/api/v1/namespaces", {"metadata": {"name": name}}).body["metadata"]["uid"]
    budgets = f"/apis/policy/v1/namespaces/{name}/poddisruptionbudgets"
    api.post(budgets, {"metadata": {"name": "theirs"}, "spec": {"minAvailable": 1, "selector": {"matchLabels": {"a": "b"}}}})
    result = run_manual_command(api, deletion("Namespace", "", name, uid))
    assert result.stdout.strip().endswith("is not empty: PodDisruptionBudget/theirs")
    assert api.get(f"/api/v1/namespaces/{name}").body["status"]["phase"] == "Active"
    api.delete(f"{budgets}/theirs")
    result = run_manual_command(api, deletion("Namespace", "", name, uid))
    assert (result.returncode, result.stdout, result.stderr) == (0, "", "")
    eventually(lambda: api.get(f"/api/v1/namespaces/{name}").status == 404, 30.0)


def test_failing_filter_keeps_the_namespace(api: Api, name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    uid = api.post("/api/v1/namespaces", {"metadata": {"name": name}}).body["metadata"]["uid"]
    create_configmap(api, f"/api/v1/namespaces/{name}/configmaps", "theirs")
    sed = tmp_path / "sed"
    sed.write_text("#!/bin/sh\ncat >/dev/null\necho 'sed: illegal option' >&2\nexit 2\n")
    sed.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    result = run_manual_command(api, deletion("Namespace", "", name, uid))
    assert (result.returncode, result.stderr) == (2, "sed: illegal option\n")
    assert api.get(f"/api/v1/namespaces/{name}").body["status"]["phase"] == "Active"


def namespace_with_owned_objects(api: Api, name: str, *owner_kinds: str) -> str:
    """Returns its UID. It has a ConfigMap for each kind of owner, which a finalizer keeps as its grace period keeps a Pod."""
    uid = api.post("/api/v1/namespaces", {"metadata": {"name": name}}).body["metadata"]["uid"]
    for kind in owner_kinds:
        owner = {"apiVersion": "apps/v1" if kind in ("Deployment", "ReplicaSet") else "v1", "kind": kind, "name": "gone", "uid": uid}
        metadata = {"name": f"of-{kind.lower()}", "ownerReferences": [owner], "finalizers": ["example.org/wait"]}
        assert api.post(f"/api/v1/namespaces/{name}/configmaps", {"metadata": metadata}).status == 201
    return str(uid)


def remove_finalizers(api: Api, namespace: str) -> None:
    maps = f"/api/v1/namespaces/{namespace}/configmaps"
    for item in api.get(maps).body["items"]:
        api.merge(f"{maps}/{item['metadata']['name']}", {"metadata": {"finalizers": None}})


def test_objects_of_a_deleted_workload_do_not_keep_their_namespace(api: Api, name: str) -> None:
    uid = namespace_with_owned_objects(api, name, "Deployment", "ReplicaSet", "Pod", "Service")
    result = run_manual_command(api, deletion("Namespace", "", name, uid))
    assert (result.returncode, result.stdout, result.stderr) == (0, "", "")
    assert api.get(f"/api/v1/namespaces/{name}").body["status"]["phase"] == "Terminating"
    remove_finalizers(api, name)


def test_object_whose_owner_is_outside_keeps_its_namespace(api: Api, name: str) -> None:
    uid = namespace_with_owned_objects(api, name, "Node")
    result = run_manual_command(api, deletion("Namespace", "", name, uid))
    assert (result.returncode, result.stderr) == (0, "")
    assert result.stdout.strip() == f"Namespace {name}@target is not empty: ConfigMap/of-node"
    assert api.get(f"/api/v1/namespaces/{name}").body["status"]["phase"] == "Active"
    remove_finalizers(api, name)
