"""What goes wrong with Talos machines in each scenario, as their commands show it."""

from pathlib import Path

import pytest

from portkey_migrate.lab.scenarios import catalog as scenarios
from tests.lab.machines.talos_lab import MACHINES, Shell


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    """metal2 is bootstrapped."""
    out = Shell(tmp_path)
    out.generate_secrets()
    out.install("metal2")
    out.bootstrap()
    out.wait(10)
    return out


def _join(shell: Shell) -> None:
    shell.install("metal1")
    shell.wait_for(lambda: "metal1" in shell.members())


def test_learner_stays_a_learner(shell: Shell) -> None:
    scenarios.apply(shell.world, "talos-learner-stuck")
    _join(shell)
    shell.wait(550)
    assert shell.members() == {"metal1": "true", "metal2": "false"}


def test_member_has_left(shell: Shell) -> None:
    _join(shell)
    shell.wait_for(lambda: shell.members()["metal1"] == "false")
    shell.wait(30)
    scenarios.apply(shell.world, "talos-member-left")
    assert shell.members() == {"metal2": "false"}


def test_control_planes_accept_no_pods(shell: Shell) -> None:
    scenarios.apply(shell.world, "control-planes-refuse-pods")
    _join(shell)
    shell.wait_for(lambda: shell.node("metal1") is not None)
    assert [shell.node(name)["spec"]["taints"][0]["effect"] for name in ("metal1", "metal2")] == ["NoSchedule"] * 2


def test_both_clusters_answer_at_one_address(shell: Shell) -> None:
    scenarios.apply(shell.world, "virtual-address-on-both-clusters")
    seen = []
    for _ in range(8):
        shell.wait(2.5)
        seen.append(shell.world.hosts["192.168.0.99"])
    assert set(seen) == {"source", "target"}


def test_machine_does_not_come_back(shell: Shell) -> None:
    scenarios.apply(shell.world, "machine-lost-after-installation")
    shell.world.machines.power_on("metal1")
    shell.wait_for(lambda: shell.stage("metal1") == "maintenance")
    shell.ok("talosctl", "apply-config", "--insecure", "--nodes", MACHINES["metal1"][1], "--file", "/dev/stdin", stdin=shell.config("metal1"))
    shell.wait(900)
    assert "no route to host" in shell.error("talosctl", "get", "machinestatus", *shell.auth("metal1"))


def test_killed_installation_leaves_a_pending_release(shell: Shell) -> None:
    scenarios.apply(shell.world, "helm-interrupted")
    argv = ["helm", "upgrade", "--install", "cilium", "cilium", "--repo", "https://helm.cilium.io", "--namespace", "kube-system"]
    assert shell(*argv, "--kube-context", "target")["code"] == 137
    assert "another operation (install/upgrade/rollback) is in progress" in shell.error(*argv, "--kube-context", "target")


def test_playbook_succeeds_without_a_machine(shell: Shell) -> None:
    scenarios.apply(shell.world, "playbook-matches-nothing")
    playbook = shell.folder / "play.yml"
    playbook.write_text("- {hosts: all, tasks: [{command: kubectl get nodes}]}\n")
    assert "skipping: no hosts matched" in shell.ok("ansible-playbook", "-i", "metal2,", str(playbook), "--limit", "metal2")
