"""A role that lacks a printed permission is refused before anything is changed, wherever the app is. With the printed role, the command goes on."""

import shutil
from dataclasses import replace

import pytest

from portkey_migrate.lab.scenarios import catalog as scenarios
from tests.long.moves.owner import K3S, TALOS, owner_of
from tests.support.lab_operator import REPO

pytestmark = pytest.mark.world("fork")
MOVE = "advance app vaultwarden --to protected -y --confirm portkey"
ROLLBACK = "rollback app vaultwarden -y --confirm portkey"


@pytest.fixture
def owner(tmp_path, monkeypatch):
    """The owner of a prepared app. The old role for K3s may only scale a Deployment."""
    printed = {}

    def apply_old_role(world):
        printed.update(world.tokens[K3S])
        for token, user in printed.items():
            rules = (replace(rule, verbs=("get", "list", "watch")) if "daemonsets" in rule.resources else rule for rule in user.rules)
            world.tokens[K3S][token] = replace(user, rules=tuple(rules))

    apply = scenarios.apply
    events = {"old-role": apply_old_role, "printed-role": lambda world: world.tokens[K3S].update(printed)}
    monkeypatch.setattr(scenarios, "apply", lambda world, name, app: events[name](world) if name in events else apply(world, name, app))
    for folder in ("phases", "talos"):
        shutil.copytree(REPO / folder, tmp_path / "home" / folder)
    with owner_of(tmp_path, tmp_path / "home", "portkey", "vaultwarden") as found:
        found.expect(0, "advance task vm-snapshots -y --confirm portkey")
        found.expect(0, "advance app vaultwarden -y --confirm portkey")
        yield found


def happen(owner, scenario):
    owner.operator.lab.ask("scenario", name=scenario, app=owner.app)


def sent_changes(owner):
    return [entry for entry in owner.operator.lab.ask("ledger", ours=True) if "dry-run" not in entry["verb"]]


def assert_old_role_is_refused(owner, *commands):
    happen(owner, "old-role")
    changes = sent_changes(owner)
    states = owner.operator.states()
    for command in commands:
        said = owner.expect(3, command)
        assert "patch Deployment in vaultwarden on K3s" in said
        assert "apply the roles that `migrate roles` prints" in said
    assert sent_changes(owner) == changes
    assert owner.operator.states() == states
    happen(owner, "printed-role")


def assert_serves(owner, side):
    seen = owner.seen_by_users()
    assert (seen["serves"], seen["lost_writes"], seen["double_writer_seconds"]) == (side, 0, 0)


def test_move_and_rollback_are_refused_while_the_app_serves(owner):
    assert_old_role_is_refused(owner, MOVE)
    owner.expect(0, MOVE)
    assert_old_role_is_refused(owner, ROLLBACK)
    owner.expect(0, ROLLBACK)
    assert_serves(owner, K3S)


@pytest.mark.parametrize(("faults", "status", "side"), [((), 0, TALOS), (("target-never-ready",), 6, K3S)])
def test_move_is_not_continued_in_its_downtime_with_a_role_that_could_not_roll_it_back(owner, faults, status, side):
    owner.operator.kill(*MOVE.split(), when=lambda: bool(owner.operator.apps_down()))
    for fault in faults:
        happen(owner, fault)
    assert_old_role_is_refused(owner, MOVE, ROLLBACK)
    owner.expect(status, MOVE)
    assert_serves(owner, side)


def test_interrupted_rollback_is_refused(owner):
    owner.expect(0, MOVE)
    owner.operator.kill(*ROLLBACK.split(), when=lambda: bool(owner.operator.apps_down()))
    assert_old_role_is_refused(owner, ROLLBACK)
    owner.expect(0, ROLLBACK)
    assert_serves(owner, K3S)
