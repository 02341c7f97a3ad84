"""`rollback all` ends although the new cluster never answers again."""

import re

import pytest

from portkey_migrate.commands.rehearsal import processes
from portkey_migrate.lab.scenarios import catalog as scenarios
from tests.long.moves.test_rollbacks_end import switch_off
from tests.long.moves.test_target_that_begins_later import install_new0, make_world, prepare, write_plan
from tests.support.lab_operator import LabOperator, lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")


def succeeds(operator, command):
    result = operator.run_command(*command.split())
    assert result.code == 0, result.err[-1500:]
    return " ".join(f"{result.out} {result.err}".split())


def test_machines_and_tasks_return(tmp_path):
    with lab_operator(tmp_path, "portkey-start") as operator:
        for subject in ("task vm-snapshots", "task k3s-etcd-snapshot", "task pause-k3s-reboots", "node metal2 --to installed"):
            succeeds(operator, f"advance {subject} -y")
        for subject in ("task bootstrap-etcd", "task install-cilium", "node metal2"):
            succeeds(operator, f"advance {subject} -y")
        operator.lab.ask("scenario", name="target-api-down")

        succeeds(operator, "rollback all --talos-is-off -y --confirm portkey")

        states = operator.states()
        assert states["node/metal2"] == "k3s"
        assert {state for subject, state in states.items() if subject.startswith("task/")} == {"todo"}
        succeeds(operator, "rollback all --talos-is-off -y --confirm portkey")


def test_app_returns_to_planned_when_no_machine_has_talos(tmp_path, monkeypatch):
    """This world has no VMs, so the test records that the machine is installed."""
    monkeypatch.setattr(scenarios, "apply", lambda world, _name, app: switch_off(world, app, "talos"))
    processes.import_modules()
    with processes.lab(make_world, tmp_path / "lab", tmp_path / "state") as lab:
        operator = LabOperator(write_plan(tmp_path / "home"), tmp_path / "state", lab, tmp_path)
        prepare(operator)
        succeeds(operator, "pin --replace --confirm two-apps")
        install_new0(operator)
        succeeds(operator, "advance")
        succeeds(operator, "advance app alpha -y")
        operator.lab.ask("scenario", name="switch-off", app="alpha")
        operator.wait(60)
        succeeds(operator, "rollback app alpha --talos-is-off -y --confirm two-apps")
        assert operator.run_command("rollback", "app", "alpha", "--to", "planned").code == 10

        said = succeeds(operator, "rollback all --talos-is-off -y --confirm two-apps")

        states = operator.states()
        assert [states[subject] for subject in ("app/alpha", "node/new0", "task/bootstrap-etcd")] == ["planned", "absent", "todo"]
        assert re.search(r"✔ undo-\S+:source/", said.partition("prepared -> planned")[2])
        assert "wait for Talos" not in succeeds(operator, "status app alpha")
