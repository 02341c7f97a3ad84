"""A machine returns to K3s although its Talos does not answer."""

import shutil

import pytest

from tests.long.moves.test_data_on_talos_disks import create_cluster
from tests.support.lab_operator import lab_operator

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")


def succeeds(operator, command):
    result = operator.run_command(*command.split())
    assert result.code == 0, result
    return result


def test_machines_return_without_their_talos_and_without_the_new_cluster(tmp_path):
    """A worker never starts from its disk. Later the whole cluster stops answering."""
    with lab_operator(tmp_path, "portkey-start") as operator:
        for subject in ("task vm-snapshots", "task k3s-etcd-snapshot", "task pause-k3s-reboots"):
            succeeds(operator, f"advance {subject} -y")
        succeeds(operator, "advance node metal2 --to installed -y")
        for subject in ("task bootstrap-etcd", "task install-cilium", "node metal2"):
            succeeds(operator, f"advance {subject} -y")
        operator.lab.ask("scenario", name="machine-lost-after-installation", app="metal2")
        failed = operator.run_command("advance", "node", "metal3", "-y")
        assert (failed.code, operator.states()["node/metal3"]) == (3, "absent"), failed
        assert "waiting for an answer: metal3 (192.168.0.14) does not answer" in failed.err
        assert "outside of `migrate`" not in failed.err

        operator.lab.ask("scenario", name="target-api-down")
        assert "left out, because the new cluster does not answer" in succeeds(operator, "rollback node metal2 -y --confirm portkey").err
        assert operator.states()["node/metal2"] == "k3s"


def test_cluster_does_not_count_as_lost_while_its_virtual_address_moves(tmp_path, repo):
    for folder in ("phases", "talos"):
        shutil.copytree(repo / folder, tmp_path / "home" / folder)
    with lab_operator(tmp_path, "portkey-start", tmp_path / "home") as operator:
        operator.change_plan("becomes: worker", "becomes: controlplane", "migration.yaml")
        create_cluster(operator)
        succeeds(operator, "advance node metal3 -y")
        assert "left out" not in succeeds(operator, "rollback node metal2 -y").err
        assert operator.states()["node/metal2"] == "k3s"
