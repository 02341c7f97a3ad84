"""A missing permission is found before a machine is drained, and not while its Pods have no place to run."""

from pathlib import Path

import pytest

from tests.support.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")


def test_conversion_without_permission_changes_nothing(tmp_path: Path) -> None:
    with lab_operator(tmp_path, "portkey-start") as operator:
        for task in ("k3s-etcd-snapshot", "pause-k3s-reboots"):
            assert operator.run_command("advance", "task", task, "-y").code == 0, operator.results[-1]
        operator.lab.ask("scenario", name="permission-missing", app="metal2")
        changes = len(operator.lab.ask("ledger"))
        refused = operator.run_command("advance", "node", "metal2", "-y")
        assert (refused.code, "patch Node in the cluster on K3s" in refused.err) == (3, True), refused
        assert len(operator.lab.ask("ledger")) == changes
        assert operator.states()["node/metal2"] == "k3s"
