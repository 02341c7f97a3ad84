"""An app whose move has begun keeps its method until it is back at `planned`, even if the plan changes."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.lab_operator import REPO, LabOperator, lab_operator

PLAN = REPO / "tests" / "plans" / "with-data"
pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
NOTES = "  notes: { method: handover, outage: 3m, soak: 1h }\n"
CONFIRM = ("-y", "--confirm", "with-data")


@pytest.fixture
def operator(tmp_path: Path) -> Iterator[LabOperator]:
    """The app `notes` is prepared with the method `handover`. Tests may change the plan."""
    shutil.copytree(PLAN, tmp_path / "home")
    with lab_operator(tmp_path, str(PLAN / "world.yaml"), tmp_path / "home") as operator:
        assert operator.run_command("advance", "task", "vm-snapshots", *CONFIRM).code == 0
        operator.lab.ask("save", path=str(tmp_path / "before"), state=False)
        assert operator.run_command("advance", "app", "notes", *CONFIRM).code == 0
        yield operator


def remaining_differences(operator: LabOperator) -> list[str]:
    """The differences between the clusters now and before the app was prepared, except those that are allowed."""
    operator.wait(240)
    differences = operator.lab.ask("differences", copy=str(operator.folder / "before"))
    return [f"{entry['object']} {entry['field']}" for entry in differences if not entry["allowed_by"] and not entry["object"].startswith("proxmox/")]


@pytest.mark.parametrize("method", ["stateless", "database"])
def test_rollback_removes_everything_after_the_method_was_changed(operator: LabOperator, method: str) -> None:
    """Also if this version of `migrate` does not support the new method."""
    operator.change_plan(NOTES, f"  notes: {{ method: {method}, outage: 3m, soak: 1h }}\n")
    rollback = operator.run_command("rollback", "app", "notes", "--to", "planned", "-y")
    assert (rollback.code, remaining_differences(operator)) == (0, []), rollback.err
    assert operator.states()["app/notes"] == "planned"


def test_rollback_removes_everything_after_the_app_was_removed_from_the_plan(operator: LabOperator) -> None:
    operator.change_plan(NOTES, "")
    operator.change_plan(", { app: notes }", "", "1-apps.yaml")
    rollback = operator.run_command("rollback", "all", "-y")
    assert (rollback.code, remaining_differences(operator)) == (0, []), rollback.err
    assert "app/notes" not in operator.states(), "screens list a removed app until it is back at its beginning"


def test_operator_is_told_that_the_new_method_is_not_used_yet(operator: LabOperator) -> None:
    """The message disappears when the app is back at `planned`."""
    operator.change_plan(NOTES, "  notes: { method: stateless, outage: 3m, soak: 1h }\n")
    message = "The plan says stateless for app/notes, which keeps handover until it is completely rolled back."
    assert message in operator.run_command("lint").out
    assert "handover" in operator.run_command("plan", "-o", "json").out
    assert "handover" in operator.run_command("plan", "app", "notes").out
    assert "claim-is-bound" in operator.run_command("preflight", "app", "notes", "-o", "name").out
    advance = operator.run_command("advance", "app", "notes", "-y")
    assert (advance.code, advance.err.count(message)) == (0, 1), advance.err
    assert operator.run_command("status").out.count(message) == 1
    assert "source-has-single-writer" in operator.run_command("rollback", "app", "notes", "--dry-run").out
    assert operator.run_command("rollback", "app", "notes", "--to", "planned", "-y").code == 0
    assert message not in operator.run_command("status").out + operator.run_command("lint").out
    assert "stateless" in operator.run_command("plan", "app", "notes").out


def test_rollback_of_a_task_uses_its_recorded_kind(operator: LabOperator) -> None:
    """The plan has changed the task to a question. The rollback still deletes its snapshots."""
    operator.change_plan("- task: vm-snapshots", '- { task: vm-snapshots, ask: "Is there a snapshot of every VM?" }', "1-apps.yaml")
    rollback = operator.run_command("rollback", "task", "vm-snapshots")
    assert (rollback.code, operator.states()["task/vm-snapshots"]) == (0, "todo"), rollback.err
    assert "undo-snapshot:106" in rollback.err
