"""`migrate advance` completes the first phase, or lists what is missing."""

import json
from pathlib import Path

import pytest

from portkey_migrate.commands.rehearsal import processes
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds import catalog as worlds
from tests.support.lab_operator import REPO, LabOperator, canary, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
ADVANCE = ("advance", "--confirm", "portkey")
TASK = "task/vm-snapshots"


def test_first_phase_closes_after_one_confirmation(tmp_path: Path) -> None:
    with lab_operator(tmp_path) as operator:
        result = operator.run_command(*ADVANCE)
        assert result.code == 0, result.err
        states = operator.states()
        assert states["phase/0-ready"] == "closed"
        assert states[TASK] == "done"
        assert operator.run_command("preflight", "task", "vm-snapshots").code == 0
        assert operator.leaks(canary("portkey")) == []


def test_missing_commits_are_reported_together_and_nothing_is_changed(tmp_path: Path) -> None:
    with lab_operator(tmp_path, "portkey-as-found") as operator:
        result = operator.run_command(*ADVANCE, "-o", "json")
        assert result.code == 3
        error = json.loads(result.out)
        assert "5 of 5 checks failed" in error["what"]
        for line in ('  restic: {retain: {last: "3", daily: 7, weekly: 4}}', "    - jsonPointers: [/spec/syncPolicy]"):
            assert line in result.err
            assert line in error["fix"]
        assert operator.states()["phase/0-ready"] == "open"
        assert {state for name, state in operator.states().items() if name.startswith("task/")} == {"todo"}
        writes = [entry for entry in operator.lab.ask("ledger") if entry["session"] and entry["changed"]]
        assert writes == []


def snapshots(operator: LabOperator) -> dict[str, list[str]]:
    changes = [change for change in operator.lab.ask("ledger") if change["kind"] == "Snapshot" and change["changed"]]
    names_by_vm: dict[str, list[str]] = {}
    for change in changes:
        vm, _, name = change["name"].partition("/")
        if change["verb"] == "qmsnapshot":
            names_by_vm.setdefault(vm, []).append(name)
        else:
            names_by_vm[vm].remove(name)
    return names_by_vm


def test_expired_snapshots_are_replaced(tmp_path: Path) -> None:
    """Before they expire, there is nothing to do. A rollback deletes them."""
    with lab_operator(tmp_path) as operator:
        assert operator.run_command("advance", *TASK.split("/"), "--confirm", "portkey").code == 0
        first = snapshots(operator)
        assert {len(names) for names in first.values()} == {1}
        repeated = operator.run_command("advance", *TASK.split("/"))
        assert (repeated.code, "nothing to do" in repeated.out) == (0, True)
        operator.wait(26 * 3600.0)
        assert operator.run_command("preflight", *TASK.split("/")).code == 3
        assert operator.run_command("advance", *TASK.split("/")).code == 0
        second = snapshots(operator)
        assert {len(names) for names in second.values()} == {1}
        assert all(second[vm] != first[vm] for vm in first)
        assert operator.run_command("rollback", *TASK.split("/"), "-y").code == 0
        assert {len(names) for names in snapshots(operator).values()} == {0}
        assert operator.states()[TASK] == "todo"
        assert operator.run_command("advance", *TASK.split("/")).code == 0


def lock_vm_for_backup(world: Simulation) -> None:
    """The nightly backup locks VM 107 for an hour after the fifth snapshot."""
    if sum(task.type == "qmsnapshot" for task in world.pve.tasks.values()) == 5:
        world.pve.vms[107].lock = "backup"
        world.schedule(world.now + 3600.0, end_backup, world, 107)


def end_backup(world: Simulation, vm: int) -> None:
    world.pve.vms[vm].lock = ""


def world_with_backup() -> Simulation:
    world = worlds.make("portkey", 1)
    world.pve.after_snapshot.append((lock_vm_for_backup, ()))
    return world


def test_failed_replacement_keeps_the_old_snapshots(tmp_path: Path) -> None:
    """The second VM is locked by its backup. A later attempt succeeds."""
    processes.import_modules()
    with processes.lab(world_with_backup, tmp_path / "lab", tmp_path / "state") as lab:
        operator = LabOperator(REPO, tmp_path / "state", lab, tmp_path)
        assert operator.run_command("advance", *TASK.split("/"), "--confirm", "portkey").code == 0
        first = snapshots(operator)
        operator.wait(26 * 3600.0)
        failed = operator.run_command("advance", *TASK.split("/"))
        assert failed.code == 6, failed.err
        assert "VM is locked (backup)" in failed.err
        assert operator.states()[TASK] == "done"
        assert snapshots(operator) == first
        operator.wait(2 * 3600.0)
        assert operator.run_command("advance", *TASK.split("/")).code == 0
        second = snapshots(operator)
        assert {len(names) for names in second.values()} == {1}
        assert all(second[vm] != first[vm] for vm in first)
        assert operator.run_command("rollback", *TASK.split("/"), "-y").code == 0
        assert {len(names) for names in snapshots(operator).values()} == {0}
