"""The checks of the first phase pass after everything is committed. Otherwise, they show the lines to commit."""

import pytest
import yaml

from portkey_migrate.core import checks
from portkey_migrate.core.model import Plan
from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.moves import registry
from tests.support.planned_worlds import PlannedWorld

#: Each check, and a text that its lines must contain.
EXPECTED_TEXT = {
    "applicationsets-tolerate-a-pause": "ignoreApplicationDifferences",
    "retain-is-rendered": "retain",
    "source-is-frozen": "targetRevision: k3s-frozen",
    "target-follows-an-allow-list": "automated: null",
    "claims-are-never-pruned": "Prune=false,Delete=false",
    "images-are-by-digest": "@sha256:84fd8a47f58d79a1ad824c27be0a9492750c0fa5216b35c749863093bfa3c3d7",
}
CHECKS = [check for check in registry.CHECKS.values() if check.id in EXPECTED_TEXT]


def test_each_check_is_a_task_that_the_apps_wait_for(shipped: Plan) -> None:
    """The checks of the new cluster belong to the phase in which it has its platform."""
    phases = [{item.subject for row in phase.items for item in row} for phase in shipped.phases]
    first_app = next(number for number, subjects in enumerate(phases) if any(name.startswith("app/") for name in subjects))
    named = {
        task.text
        for task in shipped.tasks.values()
        if task.method == "check" and any(f"task/{task.name}" in subjects for subjects in phases[: first_app + 1])
    }
    assert set(EXPECTED_TEXT) | {"target-repository-is-its-own"} <= named


@pytest.mark.parametrize("check", CHECKS, ids=lambda check: check.id)
def test_check_passes_after_everything_is_committed(check: checks.CheckDefinition, portkey: PlannedWorld) -> None:
    result = check.run(portkey.context())
    assert result.verdict == "ok", result.message
    assert result.message
    assert "cluster" in result.values


@pytest.mark.parametrize("check", CHECKS, ids=lambda check: check.id)
def test_only_the_source_is_read_before_the_target_exists(check: checks.CheckDefinition, portkey: PlannedWorld) -> None:
    """So the first phase can be completed before the new cluster is created."""
    portkey.missing = {"target"}
    result = check.run(portkey.context())
    assert result.verdict == ("skip" if check.id.startswith("target-") else "ok")


@pytest.mark.parametrize("check", CHECKS, ids=lambda check: check.id)
def test_failed_check_shows_valid_lines_to_commit(check: checks.CheckDefinition, as_found: PlannedWorld) -> None:
    """Lines that are neither comments nor commands are YAML."""
    result = check.run(as_found.context())
    assert result.verdict == "block"
    assert result.message
    assert EXPECTED_TEXT[check.id] in result.fix
    assert len(result.fix.splitlines()) > 1
    for part in "\n".join(line for line in result.fix.splitlines() if not line.startswith(("git ", "argocd "))).split("# "):
        text = part.partition("\n")[2]
        assert isinstance(yaml.safe_load(text), dict) or not text.strip(), part


@pytest.mark.parametrize("check", CHECKS, ids=lambda check: check.id)
def test_scenario_fails_only_its_own_check(check: checks.CheckDefinition, portkey: PlannedWorld) -> None:
    scenarios.apply(portkey.world, check.scenario, "vaultwarden")
    failed = {other.id for other in CHECKS if not other.run(portkey.context()).passes}
    assert failed == {check.id}


def test_chart_version_counts_as_frozen_and_a_branch_does_not(portkey: PlannedWorld) -> None:
    store = portkey.world.store
    spec = store.get("source", "Application", "argocd", "speedtest")["spec"]  # type: ignore[index] # it exists in this world
    chart = {"repoURL": "https://charts.lab", "chart": "speedtest", "targetRevision": "1.2.3"}
    store.patch("source", "Application", "argocd", "speedtest", {"spec": {"sources": [chart, spec["source"]], "source": None}}, INITIAL_WRITER)
    assert registry.check_by_id("source-is-frozen").run(portkey.context()).verdict == "ok"
    branch = {"repoURL": "https://git.lab/other.git", "path": "x", "targetRevision": "HEAD"}
    store.patch("source", "Application", "argocd", "speedtest", {"spec": {"sources": [chart, branch]}}, INITIAL_WRITER)
    result = registry.check_by_id("source-is-frozen").run(portkey.context())
    assert result.verdict == "block"
    assert "# source: Application speedtest" in result.fix


def test_revision_is_quoted_in_the_command_to_paste(portkey: PlannedWorld) -> None:
    """An Application can contain any text as its revision."""
    source = {"repoURL": "https://git.lab/other.git", "path": "x", "targetRevision": "*;$(touch OWNED)\ntouch OWNED"}
    portkey.world.store.patch("source", "Application", "argocd", "speedtest", {"spec": {"source": source}}, INITIAL_WRITER)
    result = registry.check_by_id("source-is-frozen").run(portkey.context())
    assert result.fix.splitlines()[0] == r"git tag k3s-frozen -- $'*;$(touch\x20OWNED)\x0atouch\x20OWNED' && git push origin k3s-frozen"


def test_application_set_without_a_planned_app_can_be_automated(portkey: PlannedWorld) -> None:
    generators = [{"matrix": {"generators": [{"git": {"repoURL": "r", "revision": "master"}}]}}]
    spec = {"generators": generators, "template": {"spec": {"syncPolicy": {"automated": {"prune": True}}}}}
    portkey.world.store.create("target", "ApplicationSet", {"metadata": {"name": "system", "namespace": "argocd"}, "spec": spec}, INITIAL_WRITER)
    assert registry.check_by_id("target-follows-an-allow-list").run(portkey.context()).verdict == "ok"


def test_application_with_automated_sync_is_named(portkey: PlannedWorld) -> None:
    """Its ApplicationSet is correct, but the app would start."""
    scenarios.apply(portkey.world, "target-not-paused", "pairdrop")
    result = registry.check_by_id("target-follows-an-allow-list").run(portkey.context())
    assert result.verdict == "block"
    assert "patch applications.argoproj.io/pairdrop" in result.fix


def test_missing_backups_are_a_warning(portkey: PlannedWorld) -> None:
    for source in list(portkey.world.store.list("source", "ReplicationSource")):
        portkey.world.store.delete("source", "ReplicationSource", source["metadata"]["namespace"], source["metadata"]["name"], INITIAL_WRITER)
    assert registry.check_by_id("retain-is-rendered").run(portkey.context()).verdict == "warn"


def test_claim_that_is_not_managed_by_argo_cd_is_ignored(portkey: PlannedWorld) -> None:
    """For example, a claim of a StatefulSet."""
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "storageClassName": "ceph-block"}
    portkey.world.store.create(
        "source", "PersistentVolumeClaim", {"metadata": {"name": "data-0", "namespace": "speedtest"}, "spec": spec}, INITIAL_WRITER
    )
    assert registry.check_by_id("claims-are-never-pruned").run(portkey.context()).verdict == "ok"
