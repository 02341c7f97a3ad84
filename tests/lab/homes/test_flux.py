"""Flux in the lab: what it takes back, what it leaves alone, and what it deletes."""

import json
from pathlib import Path
from typing import Any

import pytest

from portkey_migrate.lab.api.message import Request, Response
from portkey_migrate.lab.api.serve import handle
from portkey_migrate.lab.controllers.controller import is_ready
from portkey_migrate.lab.worlds import catalog as worlds

from .conftest import Home

RUN = 11 * 60.0  # an interval of 10 minutes, its jitter, and the run itself
FLUX, DISABLED = "flux-system", "kustomize.toolkit.fluxcd.io/"


def patch(home: Home, path: str, body: dict[str, Any], manager: str) -> None:
    """A merge patch through the API, which records the field manager."""
    token = next(iter(home.world.tokens["source"]))
    headers = {"authorization": f"Bearer {token}", "content-type": "application/merge-patch+json"}
    reply = handle(home.world, "source", Request("PATCH", path, {"fieldManager": manager}, headers, json.dumps(body).encode()))
    assert isinstance(reply, Response)
    assert reply.status == 200, reply.body


def suspend(home: Home, app: str, manager: str = "migrate", *, value: bool = True) -> None:
    patch(home, f"/apis/kustomize.toolkit.fluxcd.io/v1/namespaces/{FLUX}/kustomizations/{app}", {"spec": {"suspend": value}}, manager)


def replicas(home: Home, app: str) -> int:
    return int(home.get("source", "Deployment", app, app)["spec"]["replicas"])


def commit(home: Home, path: str, manifests: list[dict[str, Any]]) -> None:
    git = home.world.environment.git
    git.revisions["main"] = {**git.revisions["main"], path: manifests}


def test_apps_are_deployed_from_git(home: Home) -> None:
    found = {one["metadata"]["name"]: one["status"]["conditions"][0] for one in home.world.store.list("source", "Kustomization")}
    assert sorted(found) == ["blog", "feeds", FLUX, "photos"]
    assert {one["status"] for one in found.values()} == {"True"}
    assert home.get("source", "Deployment", "photos", "photos")["metadata"]["labels"][f"{DISABLED}name"] == "photos"
    assert home.get("target", "Kustomization", FLUX, FLUX)["status"]["inventory"]["entries"] == []


def test_scaled_deployment_is_corrected_at_the_next_run(home: Home) -> None:
    home.scale("source", "photos", 0)
    home.wait_until(lambda: replicas(home, "photos") == 1, within=RUN)


@pytest.mark.parametrize(("manager", "stays"), [("migrate", True), ("kubectl-patch", False), ("kubectl-edit", False)])
def test_parent_takes_back_a_suspend_of_kubectl_only(home: Home, manager: str, stays: bool) -> None:  # noqa: FBT001 (a case of the test)
    suspend(home, "photos", manager)
    home.scale("source", "photos", 0)
    home.wait(2 * RUN)
    assert bool(home.get("source", "Kustomization", FLUX, "photos")["spec"].get("suspend")) == stays
    assert replicas(home, "photos") == (0 if stays else 1)


def test_resumed_kustomization_is_applied_at_once(home: Home) -> None:
    suspend(home, "photos")
    home.scale("source", "photos", 0)
    home.wait(RUN)
    suspend(home, "photos", value=False)
    assert home.wait_until(lambda: replicas(home, "photos") == 1) < 1.1


def test_requested_run_is_reported(home: Home) -> None:
    home.scale("source", "photos", 0)
    home.patch("source", "Kustomization", FLUX, "photos", {"metadata": {"annotations": {"reconcile.fluxcd.io/requestedAt": "7"}}})
    home.wait(2)
    assert replicas(home, "photos") == 1
    assert home.get("source", "Kustomization", FLUX, "photos")["status"]["lastHandledReconcileAt"] == "7"


def test_object_with_reconcile_disabled_is_left_alone(home: Home) -> None:
    home.patch("source", "Deployment", "photos", "photos", {"metadata": {"annotations": {f"{DISABLED}reconcile": "disabled"}}})
    home.scale("source", "photos", 0)
    home.wait(RUN)
    assert replicas(home, "photos") == 0


def test_objects_that_leave_git_are_deleted_unless_they_are_protected(home: Home) -> None:
    home.patch("source", "PersistentVolumeClaim", "photos", "photos", {"metadata": {"annotations": {f"{DISABLED}prune": "disabled"}}})
    commit(home, "apps/photos", [one for one in home.world.environment.git.revisions["main"]["apps/photos"] if one["kind"] == "Namespace"])
    home.wait(90)
    assert home.get("source", "Deployment", "photos", "photos") is None
    assert home.get("source", "PersistentVolumeClaim", "photos", "photos")["status"]["phase"] == "Bound"


def test_deleted_kustomization_deletes_the_claims_with_their_data(home: Home) -> None:
    """Unless it is suspended first."""
    suspend(home, "feeds")
    commit(home, "clusters/attic", [])
    home.wait(120)
    assert home.get("source", "Kustomization", FLUX, "photos") is None
    assert home.get("source", "PersistentVolumeClaim", "photos", "photos") is None
    assert home.get("source", "Deployment", "feeds", "feeds") is not None


def test_helm_release_notices_a_new_value_but_no_scaled_deployment(home: Home) -> None:
    home.scale("source", "blog", 0)
    home.wait(3600)
    assert replicas(home, "blog") == 0
    home.patch("source", "HelmRelease", "blog", "blog", {"spec": {"values": {"replicaCount": 3}}})
    home.wait(10)
    secrets = [one for one in home.world.store.list("source", "Secret", "blog") if one["type"] == "helm.sh/release.v1"]
    assert replicas(home, "blog") == 3
    assert [one["metadata"]["labels"]["status"] for one in secrets] == ["superseded", "deployed"]


def test_target_follows_a_commit_to_its_own_folder(home: Home) -> None:
    from portkey_migrate.lab.worlds.home_repository import kustomization

    commit(home, "clusters/cellar", [kustomization("feeds", "./apps/feeds")])
    home.wait(120)
    assert [is_ready(pod) for pod in home.pods("target", "feeds")] == [True]


def test_app_that_git_suspends_can_be_resumed_only_by_a_commit(tmp_path: Path) -> None:
    """The parent sets `suspend: true` again, whoever has removed it."""
    file = tmp_path / "world.yaml"
    file.write_text("like: attic\nclusters: {target: {flux: {apps: [photos], suspend: true}}}\n")
    home = Home(worlds.make(str(file), 3))
    assert home.get("target", "Namespace", "", "photos") is None
    home.patch("target", "Kustomization", FLUX, "photos", {"spec": {"suspend": False}})
    home.wait(RUN)
    assert home.get("target", "Deployment", "photos", "photos") is not None
    assert home.get("target", "Kustomization", FLUX, "photos")["spec"]["suspend"] is True


def test_verdict_expects_a_paused_source_after_the_switchover(home: Home) -> None:
    home.world.environment.dns.point("photos.home.arpa", "192.168.1.60")
    assert any("its sync is not paused on K3s" in one for one in home.judge("photos", "routed")["reasons"])
    suspend(home, "photos")
    assert not any("paused" in one for one in home.judge("photos", "routed")["reasons"])
    assert any("its sync is still paused on K3s" in one for one in home.judge("photos", "planned")["reasons"])
    assert not any("paused" in one for one in home.judge("notes", "planned")["reasons"])
