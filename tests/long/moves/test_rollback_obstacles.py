"""What would make a rollback fail is found while the app still serves, and nothing else refuses one."""

import shutil
from dataclasses import replace

import pytest
import yaml

from portkey_migrate.lab.scenarios import catalog as scenarios
from tests.long.moves.owner import K3S, TALOS, owner_of
from tests.long.moves.plans import attic_with_a_copy
from tests.long.moves.test_rollbacks_end import switch_off
from tests.support.lab_operator import REPO

pytestmark = pytest.mark.world("fork")
MOVE, ROLLBACK = "advance app notes --to protected -y --confirm attic", "rollback app notes -y --confirm attic"


@pytest.fixture(autouse=True)
def further_scenarios(monkeypatch):
    apply = scenarios.apply
    events = {"switch-off": lambda world: switch_off(world, "notes", "talos"), "role-without-jobs": role_without_jobs}
    monkeypatch.setattr(scenarios, "apply", lambda world, name, app: events[name](world) if name in events else apply(world, name, app))


@pytest.fixture
def owner(tmp_path):
    with owner_of(tmp_path, attic_with_a_copy(tmp_path)) as found:
        yield found


@pytest.fixture
def vault(tmp_path):
    """The owner of a moved app with a volume on Ceph and backups. `migrate` has only its roles."""
    for folder in ("phases", "talos"):
        shutil.copytree(REPO / folder, tmp_path / "home" / folder)
    with owner_of(tmp_path, tmp_path / "home", "portkey", "vaultwarden") as found:
        found.expect(0, "advance task vm-snapshots -y --confirm portkey")
        found.expect(0, "advance app vaultwarden --to protected -y --confirm portkey")
        yield found


def role_without_jobs(world):
    for token, user in world.tokens[TALOS].items():
        rules = (replace(rule, resources=tuple(name for name in rule.resources if name != "jobs")) for rule in user.rules)
        world.tokens[TALOS][token] = replace(user, rules=tuple(rules))


def happen(owner, scenario):
    owner.operator.lab.ask("scenario", name=scenario, app=owner.app)
    owner.operator.wait(60)


def refusal(owner):
    before = owner.seen_by_users()["outage_seconds"]
    said = owner.expect(3, f"rollback app {owner.app} -y")
    after = owner.seen_by_users()
    assert (after["serves"], after["outage_seconds"]) == (TALOS, before)
    return said


def assert_is_back(owner):
    seen = owner.seen_by_users()
    assert (seen["serves"], seen["lost_writes"], seen["double_writer_seconds"]) == (K3S, 0, 0)


def test_other_users_of_the_claim_are_refused_until_they_are_stopped(owner):
    owner.expect(0, MOVE)
    for side in (K3S, TALOS):
        owner.add_user_of_claim(side, "Deployment", "worker")
        owner.add_user_of_claim(side, "CronJob", "report")
    owner.add_user_of_claim(K3S, "Job", "repair")
    owner.add_user_of_claim(TALOS, "Pod", "shell")

    said = refusal(owner)

    for user in ("worker on K3s", "worker on Talos", "report on K3s", "report on Talos", "Job repair on K3s", "Pod shell on Talos"):
        assert f"{user} also mounts PVC notes" in said
    assert "-n notes scale deployment/worker --replicas=0" in said
    assert "will not start CronJob report again" in said
    assert "also mounts" in owner.expect(3, f"{ROLLBACK} --without-copy")
    for side in (K3S, TALOS):
        owner.patch(side, "Deployment", "worker", spec={"replicas": 0})
        owner.patch(side, "CronJob", "report", spec={"suspend": True})
    owner.delete(K3S, "Job", "repair")
    owner.delete(TALOS, "Pod", "shell")
    owner.operator.wait(1)
    owner.expect(0, ROLLBACK)
    assert_is_back(owner)


def test_what_keeps_the_pod_from_starting_on_k3s_is_refused(owner):
    owner.expect(0, MOVE)
    pod = owner.pod(K3S)
    reads = [{"secretRef": {"name": "login"}}, {"configMapRef": {"name": "theme"}}, {"secretRef": {"name": "extra", "optional": True}}]
    owner.change_container(K3S, envFrom=reads, resources={"requests": {"memory": "1Ti"}})
    owner.change_pod(K3S, volumes=[*pod["volumes"], {"name": "cache", "persistentVolumeClaim": {"claimName": "cache"}}])
    said = refusal(owner)
    for words in ("Secret login", "ConfigMap theme", "PersistentVolumeClaim cache", "attic (memory)"):
        assert words in said
    assert "extra" not in said
    owner.change_pod(K3S, **pod)

    owner.patch(K3S, "Node", "attic", spec={"taints": [{"key": "retired", "effect": "NoSchedule"}]})
    assert "attic (taint retired)" in refusal(owner)


def test_missing_permission_for_an_undo_is_refused(vault):
    happen(vault, "permission-missing")
    assert "patch ReplicaSet in vaultwarden" in refusal(vault)


def test_role_that_may_not_look_is_refused(vault):
    happen(vault, "role-without-jobs")
    assert "list Job in the cluster on Talos" in refusal(vault)


def test_automatic_rollback_asks_and_refuses_nothing(owner):
    owner.expect(0, "advance app notes -y --confirm attic")
    owner.add_user_of_claim(TALOS, "CronJob", "report")
    happen(owner, "target-never-ready")
    owner.expect(6, "advance app notes -y --confirm another-plan")
    assert_is_back(owner)


def test_rollback_ends_where_talos_is_dead(owner):
    owner.expect(0, MOVE)
    owner.add_user_of_claim(TALOS, "Deployment", "worker")
    happen(owner, "switch-off")
    owner.expect(0, f"{ROLLBACK} --talos-is-off")
    assert owner.seen_by_users()["serves"] == K3S


def test_broken_app_returns_outside_its_window_and_limit_and_with_an_old_backup(vault):
    apps = vault.operator.home / "phases" / "apps.yaml"
    plan = yaml.safe_load(apps.read_text())
    plan["apps"]["vaultwarden"] |= {"window": "Thu 03:00-03:30", "outage": "1s"}
    apps.write_text(yaml.safe_dump(plan))
    vault.change_pod(TALOS, nodeSelector={"disk": "none"})
    happen(vault, "backup-31h-old")
    assert vault.seen_by_users()["serves"] != TALOS

    said = vault.expect(0, "rollback app vaultwarden -y")

    assert "uses the plan of the last move" not in said
    assert_is_back(vault)


def test_cordoned_node_of_the_volume_is_refused_although_another_is_ready(owner):
    owner.expect(0, MOVE)
    owner.create(K3S, "Node", "spare", spec={}, status={"conditions": [{"type": "Ready", "status": "True"}], "addresses": []})
    owner.patch(K3S, "Node", "attic", spec={"unschedulable": True})
    assert "attic (cordoned), spare (the volume is elsewhere)" in refusal(owner)


def test_replicas_behind_the_fence_of_k3s_start_only_after_the_data_is_back(owner):
    owner.expect(0, MOVE)
    owner.patch(K3S, "Deployment", "notes", spec={"replicas": 1})
    assert owner.seen_by_users()["serves"] == TALOS
    owner.expect(0, ROLLBACK)
    assert_is_back(owner)
