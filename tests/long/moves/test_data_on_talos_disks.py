"""The rollback of a machine destroys its Talos disk only if that is known to have no data. A worker is installed before the bootstrap."""

import pytest

from portkey_migrate.commands.session.session import Prompter
from portkey_migrate.core.model.results import block
from portkey_migrate.moves.checks import restarts
from tests.support.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
TALOS_DISK = "local-lvm:vm-104-disk-1"


def succeeds(operator, command):
    result = operator.run_command(*command.split())
    assert result.code == 0, result
    return " ".join((result.out + result.err).split())


def create_cluster(operator, *workers):
    for subject in ("task vm-snapshots", "task k3s-etcd-snapshot", "task pause-k3s-reboots"):
        succeeds(operator, f"advance {subject} -y")
    for node in (*workers, "metal2"):
        succeeds(operator, f"advance node {node} --to installed -y")
    for subject in ("task bootstrap-etcd", "task install-cilium", "node metal2", *(f"node {node}" for node in workers)):
        succeeds(operator, f"advance {subject} -y")


def test_disk_with_a_volume_is_kept_and_a_vm_with_one_needs_the_name_of_the_plan(tmp_path, monkeypatch):
    confirm_typed = Prompter.confirm_typed

    def record(self, question, name):
        (tmp_path / "typed").write_text(question)  # commands are forked from this process
        return confirm_typed(self, question, name)

    monkeypatch.setattr(Prompter, "confirm_typed", record)
    with lab_operator(tmp_path, "portkey-start") as operator:
        create_cluster(operator, "metal3")
        operator.lab.ask("scenario", name="data-on-talos-disk")

        refused = operator.run_command("rollback", "node", "metal3", "-y", "--confirm", "another")
        assert (refused.code, operator.states()["node/metal3"]) == (3, "joined"), refused
        assert "may have the only copy of PV recordings-metal3" in (tmp_path / "typed").read_text()
        succeeds(operator, "rollback node metal3 --confirm portkey -y")

        shown = succeeds(operator, "rollback node metal2 -y")
        assert f"{TALOS_DISK} stays as unused1 of VM 104: the Talos disk of metal2 may have the only copy of PV recordings-metal2." in shown
        assert "qm set 104 --delete unused1" in shown


def test_disk_without_a_volume_is_destroyed(tmp_path):
    with lab_operator(tmp_path, "portkey-start") as operator:
        create_cluster(operator)
        shown = succeeds(operator, "rollback node metal2 -y")
        assert "the Talos disk of metal2 has no volume" in shown
        assert TALOS_DISK not in shown


def test_data_in_a_pod_refuses_the_rollback_of_its_node(tmp_path, monkeypatch):
    """The containers of the lab have no files, so the finding is given."""
    monkeypatch.setattr(restarts, "look_into_pods", lambda context, side, _pods: block(f"data on {side}/{context.node.name}"))
    with lab_operator(tmp_path, "portkey-start") as operator:
        create_cluster(operator)
        refused = operator.run_command("rollback", "node", "metal2", "-y")
        assert (refused.code, operator.states()["node/metal2"]) == (3, "joined"), refused
        assert "no-data-ends-with-a-pod: data on target/metal2" in refused.err
