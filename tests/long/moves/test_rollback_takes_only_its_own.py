"""Another team uses the app's namespace on the target while the app is rolled back. The rollback keeps the team's objects and still completes."""

import json
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.commands.rehearsal.run import RunningRehearsal
from portkey_migrate.lab.api.message import Request, Response
from portkey_migrate.lab.api.rights import ADMIN, User
from portkey_migrate.lab.api.serve import handle
from portkey_migrate.lab.faults import CallHook, add_hook
from portkey_migrate.lab.initial_objects import INITIAL_WRITER, OTHER_USERS
from portkey_migrate.lab.scenarios.changes import volumes
from portkey_migrate.lab.verdict import cluster_audit
from portkey_migrate.lab.world import Simulation
from tests.long.mutation.lab_run import LabRun, RunResult

pytestmark = pytest.mark.world("fork")
APP = "vaultwarden"


def prepare_and_roll_back(rehearsal: RunningRehearsal) -> None:
    rehearsal.lab.ask("advance", seconds=60)
    assert rehearsal.move_prerequisites()
    assert rehearsal.advance(rehearsal.request.subject, "prepared")
    rehearsal.run_command("rollback", *rehearsal.request.subject.split("/", 1), "--to", "planned")


def run(folder: Path, disturbance: Callable[[Simulation], None], app: str = APP) -> tuple[RunResult, dict[str, Any]]:
    """The result, and the output of the rollback."""
    result = LabRun(f"app/{app}", to="prepared", disturbance=lambda world, _: disturbance(world), run_commands=prepare_and_roll_back)(folder)
    *_, last = sorted((result.state.parent / "commands").iterdir())
    return result, json.loads((last / "stdout").read_text())


def send_as_other_team(world: Simulation, method: str, path: str, body: Any = None) -> int:
    """Send a request as an administrator of another team, and return its status."""
    world.tokens["target"]["theirs"] = User(OTHER_USERS, ("system:authenticated",), (ADMIN,))
    headers = {"Authorization": "Bearer theirs", "Content-Type": "application/json"}
    response = handle(world, "target", Request.of(method, path, headers, b"" if body is None else json.dumps(body).encode()))
    assert isinstance(response, Response)
    return response.status


# ---- disturbances: module-level functions, so that a copy of the simulation contains them ----


def create_objects_before_namespace_is_deleted(world: Simulation) -> None:
    add_hook(world, CallHook("before", "target", "DELETE", rf"/api/v1/namespaces/{APP}", _create_objects))


def _create_objects(world: Simulation) -> None:
    for path, kind in (("/api/v1", "configmaps"), ("/apis/snapshot.storage.k8s.io/v1", "volumesnapshots")):
        type_fields = {"kind": "VolumeSnapshot", "apiVersion": "snapshot.storage.k8s.io/v1"} if kind == "volumesnapshots" else {}
        status = send_as_other_team(world, "POST", f"{path}/namespaces/{APP}/{kind}", {**type_fields, "metadata": {"name": "theirs"}, "spec": {}})
        assert status == 403, status  # a quota blocks all new objects


def replace_service_before_its_deletion(world: Simulation) -> None:
    add_hook(world, CallHook("before", "target", "DELETE", rf"/namespaces/{APP}/services/{APP}", _replace, ("services", APP)))


def replace_secret_before_its_deletion(world: Simulation) -> None:
    add_hook(world, CallHook("before", "target", "DELETE", rf"/namespaces/{APP}/secrets/{APP}-tls", _replace, ("secrets", f"{APP}-tls")))


def _replace(world: Simulation, plural: str, name: str) -> None:
    """Delete the object and create an exact copy, as with a saved manifest."""
    kind = {"services": "Service", "secrets": "Secret", "persistentvolumes": "PersistentVolume"}[plural]
    namespace = "" if kind == "PersistentVolume" else APP
    copy = world.store.get("target", kind, namespace, name)
    assert copy is not None
    world.store.delete("target", kind, namespace, name, INITIAL_WRITER)
    if world.store.get("target", kind, namespace, name) is not None:  # it has a finalizer
        world.store.patch("target", kind, namespace, name, {"metadata": {"finalizers": None}}, INITIAL_WRITER)
    world.store.create("target", kind, copy, INITIAL_WRITER)


def replace_volume(world: Simulation) -> None:
    """After the claim of `migrate` is deleted, create the PersistentVolume again."""
    add_hook(world, CallHook("after", "target", "DELETE", rf"/namespaces/{APP}/persistentvolumeclaims/{APP}", _replace_volume))


def _replace_volume(world: Simulation) -> None:
    for volume in volumes(world, "source", APP):
        _replace(world, "persistentvolumes", volume["metadata"]["name"])


def add_finalizer_to_service(world: Simulation) -> None:
    """The Service of `migrate` cannot be deleted then."""
    patch = {"metadata": {"finalizers": ["example.org/load-balancer"]}}
    add_hook(world, CallHook("before", "target", "DELETE", rf"/namespaces/{APP}/services/{APP}", _patch_service, (patch,)))


def _patch_service(world: Simulation, patch: dict[str, Any]) -> None:
    world.store.patch("target", "Service", APP, APP, patch, INITIAL_WRITER)


def relabel_namespace(world: Simulation) -> None:
    """The labels show that somebody wants to use the namespace."""
    add_hook(world, CallHook("before", "target", "DELETE", rf"/namespaces/{APP}/services/{APP}", _relabel))


def _relabel(world: Simulation) -> None:
    world.store.patch("target", "Namespace", "", APP, {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "privileged"}}}, INITIAL_WRITER)


def restrict_role(world: Simulation) -> None:
    """The role of `migrate` cannot read the objects of two extensions."""
    hidden = {"external-secrets.io", "cert-manager.io"}
    for token, user in list(world.tokens["target"].items()):
        rules = tuple(replace(rule, groups=tuple(group for group in rule.groups if group not in hidden)) for rule in user.rules)
        world.tokens["target"] = {**world.tokens["target"], token: replace(user, rules=rules)}


def restrict_role_and_create_certificate(world: Simulation) -> None:
    """In addition, the other team has an object that `migrate` cannot read."""
    restrict_role(world)
    add_hook(world, CallHook("after", "target", "DELETE", r"/namespaces/speedtest/services/speedtest", _create_certificate))


def _create_certificate(world: Simulation) -> None:
    body = {"kind": "Certificate", "apiVersion": "cert-manager.io/v1", "metadata": {"name": "theirs"}, "spec": {}}
    assert send_as_other_team(world, "POST", "/apis/cert-manager.io/v1/namespaces/speedtest/certificates", body) == 201


# ---- tests ----


@pytest.mark.parametrize(
    ("disturbance", "kept_objects"),
    [
        (create_objects_before_namespace_is_deleted, []),
        (replace_service_before_its_deletion, ["Service vaultwarden@target", "Namespace vaultwarden@target"]),
        (replace_secret_before_its_deletion, ["Secret vaultwarden/vaultwarden-tls@target", "Namespace vaultwarden@target"]),
        (replace_volume, ["PersistentVolume pvc-"]),
        (add_finalizer_to_service, ["Namespace vaultwarden@target"]),
        (relabel_namespace, ["Namespace vaultwarden@target"]),
    ],
    ids=lambda value: getattr(value, "__name__", ""),
)
def test_rollback_keeps_and_reports_objects_of_others(tmp_path: Path, disturbance: Callable[[Simulation], None], kept_objects: list[str]) -> None:
    """It still reaches `planned` and exits with 0."""
    result, document = run(tmp_path, disturbance)
    assert cluster_audit.deleted_objects_of_others(result.world) == []
    assert (document["exit"], document["state"], document["error"]) == (0, "planned", None)
    _first, *lines, last, _advance, _status = document["lines"]
    assert last == f"K3s serves the users of {APP}."
    assert [line.startswith(name) for line, name in zip(lines, kept_objects, strict=True)] == [True] * len(kept_objects), lines
    deleted = result.world.store.get("target", "Namespace", "", APP) is None
    assert deleted == (not any(name.startswith("Namespace") for name in kept_objects))


def test_empty_namespace_is_deleted_although_some_kinds_cannot_be_read(tmp_path: Path) -> None:
    """The quota that closes the namespace counts their objects."""
    result, document = run(tmp_path, restrict_role, "speedtest")
    assert (document["exit"], document["lines"][:2]) == (0, ["app/speedtest is planned", "K3s serves the users of speedtest."])
    assert [line.partition(": ")[2] for line in document["lines"][2:]] == ["migrate advance app speedtest", "migrate status"]
    assert result.world.store.get("target", "Namespace", "", "speedtest") is None


def test_namespace_with_an_unreadable_object_is_kept(tmp_path: Path) -> None:
    """The output contains the kind, the number of objects, and the command that deletes the namespace."""
    result, document = run(tmp_path, restrict_role_and_create_certificate, "speedtest")
    assert cluster_audit.deleted_objects_of_others(result.world) == []
    assert (document["exit"], document["state"]) == (0, "planned")
    assert "the namespace still contains 1 certificates.cert-manager.io" in document["lines"][1]
    assert document["lines"][1].endswith("--context target delete namespace speedtest`")


def delete_claim_and_roll_back(rehearsal: RunningRehearsal) -> None:
    rehearsal.lab.ask("advance", seconds=60)
    assert rehearsal.move_prerequisites()
    assert rehearsal.advance(rehearsal.request.subject, "prepared")
    rehearsal.lab.ask("scenario", name="claim-deleted", app=APP)
    rehearsal.run_command("rollback", "app", APP, "--to", "planned")


def test_volume_whose_claim_was_deleted_keeps_its_image(tmp_path: Path) -> None:
    """With its original policy Delete, Kubernetes would delete the only copy of the data."""
    result = LabRun(f"app/{APP}", to="prepared", run_commands=delete_claim_and_roll_back)(tmp_path)
    assert [volume["spec"]["persistentVolumeReclaimPolicy"] for volume in volumes(result.world, "source", APP)] == ["Retain"]
