"""`migrate roles` prints the permissions that the plan needs, also if the clusters cannot be read yet."""

import json
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from portkey_migrate.lab.worlds.builder import ROLE
from portkey_migrate.systems.kube.cluster_role import cluster_role
from tests.support.lab_operator import lab_operator

Migrate = Callable[..., Any]
PLAN = Path(__file__).resolve().parents[2] / "plans" / "with-data"


def verbs_by_resource(role: dict[str, Any]) -> dict[str, set[str]]:
    return {resource: set(rule["verbs"]) for rule in role["rules"] for resource in rule["resources"]}


def test_role_permits_to_read_and_watch_the_changed_objects() -> None:
    """A forbidden watch takes seconds during an outage. A subresource has its own verbs."""
    role = cluster_role([("patch", "Deployment", "scale"), ("create", "Secret", ""), ("get", "Namespace", "")])
    assert verbs_by_resource(role) == {"deployments/scale": {"patch"}, "secrets": {"create", "get", "list", "watch"}, "namespaces": {"get"}}


@pytest.mark.parametrize("side", ["source", "target"])
def test_role_of_one_cluster_is_a_manifest(migrate: Migrate, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, side: str) -> None:
    """It can be piped to `kubectl apply -f -`, because warnings go to stderr."""
    shutil.copytree(PLAN, tmp_path / "home")
    monkeypatch.chdir(tmp_path / "home")
    result = migrate("roles", side)
    role = yaml.safe_load(result.out)
    assert (result.status, role["kind"], role["metadata"]) == (0, "ClusterRole", {"name": "portkey-migrate"})
    assert verbs_by_resource(role)["deployments/scale"] == {"patch"}
    assert "patch" in verbs_by_resource(role)["poddisruptionbudgets"]  # to leave relays out
    assert verbs_by_resource(role)["customresourcedefinitions"] == {"get"}  # to know that a cluster has no VolSync
    assert verbs_by_resource(role)["pods/log"] == {"get"}  # for trials, which a plan without the key has too
    assert "patch" in verbs_by_resource(role)["deployments"]
    assert "The clusters could not be read" in result.err
    assert json.loads(migrate("roles", side, "-o", "json").out) == role


def test_role_has_the_rules_for_a_trial_that_the_plan_skips(migrate: Migrate, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """`migrate try` needs them, and the messages about Pods need some."""
    shutil.copytree(PLAN, tmp_path / "home")
    monkeypatch.chdir(tmp_path / "home")
    apps = yaml.safe_load(Path("phases/apps.yaml").read_text(encoding="utf-8"))
    apps["defaults"] = {**apps.get("defaults", {}), "trial": "skip"}
    Path("phases/apps.yaml").write_text(yaml.safe_dump(apps), encoding="utf-8")
    role = yaml.safe_load(migrate("roles", "target").out)
    assert verbs_by_resource(role)["pods/log"] == {"get"}
    assert verbs_by_resource(role)["events"] == {"get", "list", "watch"}


@pytest.mark.world("fork", "subprocess", "sleep")
def test_role_of_the_lab_is_the_printed_one(tmp_path: Path) -> None:
    """So each test in the lab shows that the printed permissions are enough."""
    with lab_operator(tmp_path, world="portkey-apps") as operator:
        printed = json.loads(operator.run_command("roles", "-o", "json").out)
    assert printed["incomplete"] == ""
    rules = [*role["rules"] for role in printed["clusterRoles"].values()]
    allowed = {(verb, group, resource) for rule in rules for group in rule["apiGroups"] for resource in rule["resources"] for verb in rule["verbs"]}
    granted = {(verb, group, resource) for rule in ROLE for group in rule.groups for resource in rule.resources for verb in rule.verbs}
    assert granted - allowed == {("patch", "discovery.k8s.io", "endpointslices")}  # for UDP, which no app of this world has
    assert allowed - granted == set()


@pytest.mark.world("fork", "subprocess", "sleep")
def test_role_covers_the_rollback_of_an_app_that_has_left_the_plan(tmp_path: Path) -> None:
    shutil.copytree(PLAN.with_name("two-apps"), tmp_path / "home")
    with lab_operator(tmp_path, "small", tmp_path / "home") as operator:
        assert operator.run_command("advance", "app", "alpha", "-y", "--confirm", "two-apps").code == 0
        operator.change_plan("apps:", "apps: {}")
        operator.change_plan("  alpha:", "# alpha:")
        operator.change_plan("  beta:", "# beta:")
        operator.change_plan("  - app: alpha\n", "", "1-first.yaml")
        next(operator.home.glob("phases/2-*.yaml")).unlink()
        after = operator.run_command("roles", "target")
    assert after.code == 0, after.err
    assert verbs_by_resource(yaml.safe_load(after.out))["deployments/scale"] == {"patch"}


def test_shipped_plan_needs_permissions_for_machines(migrate: Migrate, repo: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Also without a cluster."""
    monkeypatch.chdir(repo)
    printed = json.loads(migrate("roles", "-o", "json").out)
    verbs = verbs_by_resource(printed["clusterRoles"]["source"])
    assert verbs["nodes"] >= {"patch", "delete"}
    assert verbs["pods/eviction"] == {"create"}
    assert {"VM.PowerMgmt", "VM.Allocate", "VM.Snapshot", "Datastore.AllocateSpace"} <= set(printed["proxmox"]["privileges"])
    screen = migrate("roles").out
    assert "pveum acl modify /storage --roles portkey-migrate --users migrate@pve" in screen
    assert screen.index("pveum user add migrate@pve") < screen.index("pveum user token add migrate@pve migrate --privsep 0")
    assert "VM.Monitor" in screen


def test_plan_without_machines_needs_no_permission_for_them(migrate: Migrate, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    shutil.copytree(PLAN.with_name("two-apps"), tmp_path / "home")
    monkeypatch.chdir(tmp_path / "home")
    printed = json.loads(migrate("roles", "-o", "json").out)
    assert verbs_by_resource(printed["clusterRoles"]["source"])["nodes"] == {"get", "list", "watch"}
    assert printed["proxmox"]["privileges"] == []
