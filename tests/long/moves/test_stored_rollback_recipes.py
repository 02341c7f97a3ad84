"""A rollback runs the recipe that its move has stored, and is refused if it would skip a recorded undo."""

import shutil
from dataclasses import replace

import pytest

from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.apps.workloads.scaling import Scale
from portkey_migrate.commands.session.leases import Leases
from portkey_migrate.core.items import Check
from portkey_migrate.core.model.results import block
from portkey_migrate.journal import trust
from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.machines.proxmox.snapshots import VmSnapshot
from portkey_migrate.moves import methods
from portkey_migrate.moves.earlier_releases import without_relays
from tests.releases import outcomes, replay
from tests.releases.outcomes import run
from tests.releases.replay import Point

pytestmark = pytest.mark.world("fork")
NO_DATA, CEPH = Point("d6c8758a", "no-data", "protected"), Point("d6c8758a", "ceph", "protected")


def gone(*_):
    raise AssertionError("today's recipe was used")


def rename(monkeypatch, step):
    """Commands that start from now on are a version in which this step has another name."""
    name = step.name.fget
    monkeypatch.setattr(step, "name", property(lambda self: f"new-{name(self)}"))


def changes_by_migrate(operator):
    return len(operator.lab.ask("ledger", ours=True))


def test_upgrade_stores_all_that_a_rollback_needs(tmp_path, monkeypatch):
    """A later version has no method `handover` at all. The rollback still runs its checks, and asks its question."""
    with replay.operator_at(CEPH, tmp_path, monkeypatch) as operator:
        run(operator, "advance", "task", "users-are-informed")  # it has nothing to do, except for the upgrade
        monkeypatch.delitem(methods.METHODS, "handover")
        plan = operator.home / "phases" / "apps.yaml"
        plan.write_text(plan.read_text().replace("handover", "database"))
        operator.wait(outcomes.SOAK)
        refused = operator.run_command("advance", "app", "vaultwarden")
        assert (refused.code, "migrate rollback app" in refused.err) == (8, True), refused.err
        rollback = run(operator, "rollback", "app", "vaultwarden", "--to", "planned")
        assert "undo-scale-to-0:source" in rollback.err
        assert operator.states()["app/vaultwarden"] == "planned"
        assert outcomes.reasons_against(operator, CEPH) == []


def test_new_move_is_rolled_back_without_todays_recipe(tmp_path, monkeypatch):
    with replay.operator_at(NO_DATA, tmp_path, monkeypatch) as operator:
        run(operator, "rollback", "app", "speedtest", "--to", "planned")
        method = methods.METHODS["stateless"]
        with_check = replace(method, rollback_checks=("clusters-are-different",), back=lambda *given: _with_check(method.back(*given)))
        monkeypatch.setitem(methods.METHODS, "stateless", with_check)
        run(operator, "advance", "app", "speedtest", "--to", "protected")
        monkeypatch.setitem(methods.METHODS, "stateless", replace(method, back=gone, rollback_checks=("no-such-check",)))
        assert "clusters-are-different" in run(operator, "rollback", "app", "speedtest", "--to", "planned").err
        assert outcomes.reasons_against(operator, NO_DATA) == []


def _with_check(back):
    return {**back, "planned": [*back["planned"], Check("clusters-are-different")]}


@pytest.mark.parametrize("step", [Scale, MakeNamespace])
def test_rollback_that_would_skip_a_renamed_step_changes_nothing(step, tmp_path, monkeypatch):
    """Also if only its second part, from `prepared` to `planned`, would skip it. The version with the old name can still roll back."""
    with replay.operator_at(NO_DATA, tmp_path, monkeypatch) as operator:
        changes = changes_by_migrate(operator)
        with monkeypatch.context() as later_version:
            rename(later_version, step)
            refused = operator.run_command("rollback", "app", "speedtest", "--to", "planned", "-o", "json")
        assert (refused.code, changes_by_migrate(operator), operator.states()["app/speedtest"]) == (3, changes, "protected"), refused
        assert "would not undo" in refused.error["what"]
        assert "restore the recorded values by hand" in refused.error["why"]
        assert ReadOnlyJournal(operator.state).rollback_recipe("app/speedtest") == ""
        outcomes.roll_back_to_the_beginning(operator, NO_DATA)


def test_rollback_of_everything_is_refused_before_its_first_subject(tmp_path, monkeypatch):
    """The task with the renamed step would be rolled back after the app."""
    with replay.operator_at(CEPH, tmp_path, monkeypatch) as operator:
        rename(monkeypatch, VmSnapshot)
        refused = operator.run_command("rollback", "all")
        assert (refused.code, operator.states()["app/vaultwarden"]) == (3, "protected"), refused


def test_automatic_rollback_that_would_skip_a_step_waits_for_the_operator(tmp_path, monkeypatch):
    with replay.operator_at(CEPH._replace(name="downtime"), tmp_path, monkeypatch) as operator:
        rename(monkeypatch, Scale)
        monkeypatch.setattr(Scale, "verify", lambda *_: block("the Pods do not end"))
        parked = operator.run_command("advance", "app", "vaultwarden", "-o", "json")
        assert (parked.code, "would not undo scale-to-0:source/vaultwarden" in parked.error["why"]) == (7, True), parked


def test_rollback_is_refused_only_until_the_operator_has_undone_the_step(tmp_path, monkeypatch):
    """The operator deletes the snapshot without this journal, here by a rollback from a copy of it. As by hand, that takes no Lease."""
    monkeypatch.setattr(Leases, "hold", lambda *_: None)
    with replay.operator_at(CEPH._replace(name="tasks"), tmp_path, monkeypatch) as operator:
        other = replace(operator, state=tmp_path / "copy" / "state", folder=tmp_path / "other", results=[])
        with monkeypatch.context() as later_version:
            rename(later_version, VmSnapshot)
            refused = operator.run_command("rollback", "task", "vm-snapshots", "-o", "json")
            assert (refused.code, "would not undo snapshot:106" in refused.error["what"]) == (3, True), refused
            entries = run(operator, "history", "task", "vm-snapshots", "-o", "json").document["entries"]
            assert [undo["values"] for undo in entries[0]["transition"]["rows"][0]["undo"]] == [None]
        with monkeypatch.context() as other_computer:
            other_computer.setattr(trust, "needs_seal", lambda _world: False)
            shutil.copytree(operator.state, other.state)
            run(other, "rollback", "task", "vm-snapshots")
        rename(monkeypatch, VmSnapshot)
        run(operator, "rollback", "task", "vm-snapshots")
        assert operator.states()["task/vm-snapshots"] == "todo"


def test_move_keeps_the_rollback_of_the_version_that_made_its_steps(tmp_path, monkeypatch):
    """The later version no longer has one of the steps. It continues the move, and its own recipe would leave that object behind."""
    with replay.operator_at(NO_DATA, tmp_path, monkeypatch) as operator:
        run(operator, "advance", "app", "speedtest")
        for name in ("stateless_forward", "stateless_back"):
            monkeypatch.setattr(without_relays, name, _without_namespace(getattr(without_relays, name)))
        operator.wait(outcomes.SOAK)
        run(operator, "advance", "app", "speedtest")
        assert operator.states()["app/speedtest"] == "committed"
        outcomes.roll_back_to_the_beginning(operator, NO_DATA)


def _without_namespace(recipe):
    def changed(*given):
        return {
            state: [item for item in part if not isinstance(getattr(item, "step", item), MakeNamespace)] for state, part in recipe(*given).items()
        }

    return changed


def test_stored_rollback_of_a_release_starts_the_app_without_a_registry(tmp_path, monkeypatch):
    point = Point("1ea84a22", "copy", "protected")
    with replay.operator_at(point, tmp_path, monkeypatch) as operator:
        stored = ReadOnlyJournal(operator.state).rollback_recipe("app/notes")
        assert stored
        assert "local-images" not in stored
        steps = run(operator, "rollback", "app", "notes").err
        assert steps.index("local-images-start:source") < steps.index("undo-scale-to-0:source") < steps.index("own-images:source")
        assert outcomes.reasons_against(operator, point) == []
