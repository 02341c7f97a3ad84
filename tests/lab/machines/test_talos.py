"""Talos machines: maintenance mode, installation, bootstrap, and the members of etcd."""

import json
import pickle

from portkey_migrate.lab.controllers.controller import is_ready
from portkey_migrate.systems.talos import network
from tests.lab.machines.talos_lab import MACHINES, Shell


def test_machine_installs_to_its_disk_and_refuses_insecure_requests_afterwards(shell: Shell) -> None:
    shell.install("metal2")
    insecure = shell.error("talosctl", "get", "machinestatus", "--insecure", "--nodes", MACHINES["metal2"][1], "--output", "json")
    assert "tls: certificate required" in insecure
    status = json.loads(shell.ok("talosctl", "get", "machinestatus", *shell.auth("metal2"), "--output", "json"))
    assert status["spec"]["stage"] == "booting"
    assert status["spec"]["status"]["ready"] is False  # it waits for the bootstrap
    disk = json.loads(shell.ok("talosctl", "get", "systemdisk", *shell.auth("metal2"), "--output", "json"))
    assert disk["spec"] == {"diskID": "sda", "devPath": "/dev/sda"}


def test_iso_halts_if_talos_is_installed(shell: Shell) -> None:
    """The disk has to come first in the boot order."""
    shell.world.machines.machines["metal2"].boots.reverse()
    shell.world.machines.power_on("metal2")
    shell.wait_for(lambda: shell.stage("metal2") == "maintenance")
    apply = ["apply-config", "--insecure", "--nodes", MACHINES["metal2"][1], "--file", "/dev/stdin"]
    shell.ok("talosctl", *apply, stdin=shell.config("metal2"))
    shell.wait_for(lambda: shell.stage("metal2") == "halted")
    assert "no route to host" in shell.error("talosctl", "get", "machinestatus", *shell.auth("metal2"))


def test_cluster_exists_only_after_its_bootstrap(shell: Shell) -> None:
    shell.install("metal2")
    shell.install("metal3", "worker")
    shell.wait(3600)
    assert "target" not in shell.world.tokens
    assert shell.world.store.list("target", "Namespace") == []
    shell.bootstrap()
    shell.wait_for(lambda: shell.node("metal3") is not None)
    assert shell.world.hosts["192.168.0.99"] == shell.world.hosts["192.168.0.13"] == "target"
    assert "192.168.0.14" not in shell.world.hosts
    assert not is_ready(shell.node("metal2"))
    assert "cni plugin not initialized" in shell.node("metal2")["status"]["conditions"][0]["message"]


def test_second_bootstrap_is_refused_only_on_the_same_node(shell: Shell) -> None:
    """On a control plane that has not joined yet, it creates another cluster."""
    shell.install("metal1")
    shell.install("metal2")
    assert "member" not in shell("talosctl", "list", "/var/lib/etcd", *shell.auth("metal2"))["stdout"]
    shell.ok("talosctl", "bootstrap", *shell.auth("metal2"))
    assert (shell.stage("metal2"), shell("talosctl", "list", "/var/lib/etcd", *shell.auth("metal2"))["stdout"]) == ("running", "")
    shell.wait(10)
    assert "member" in shell.ok("talosctl", "list", "/var/lib/etcd", *shell.auth("metal2"))
    refused = shell.error("talosctl", "bootstrap", *shell.auth("metal2"))
    assert refused == "error executing bootstrap: rpc error: code = AlreadyExists desc = etcd data directory is not empty"
    shell.ok("talosctl", "bootstrap", *shell.auth("metal1"))
    shell.wait(300)
    assert shell.members("metal1") == {"metal1": "false"}
    assert shell.members("metal2") == {"metal2": "false"}
    assert shell.world.hosts["192.168.0.12"] != shell.world.hosts["192.168.0.13"]


def test_worker_and_machine_in_maintenance_mode_cannot_be_bootstrapped(shell: Shell) -> None:
    shell.install("metal3", "worker")
    assert "connection refused" in shell.error("talosctl", "get", "machinestatus", *shell.auth("metal3"))
    shell.install("metal1")
    shell.bootstrap("metal1")
    assert "can only be performed on a control plane node" in shell.error("talosctl", "bootstrap", *shell.auth("metal3"))
    shell.world.machines.power_on("metal2")
    shell.wait_for(lambda: shell.stage("metal2") == "maintenance")
    assert "signed by unknown authority" in shell.error("talosctl", "bootstrap", *shell.auth("metal2"))


def test_second_control_plane_joins_as_learner_and_becomes_voter(shell: Shell) -> None:
    shell.install("metal2")
    shell.bootstrap()
    shell.wait(10)
    shell.install("metal1")
    shell.wait_for(lambda: "metal1" in shell.members())
    assert shell.members()["metal1"] == "true"
    assert "192.168.0.12" not in shell.world.hosts
    shell.wait_for(lambda: shell.members()["metal1"] == "false")
    assert shell.world.hosts["192.168.0.12"] == "target"


def test_api_stops_while_one_of_two_members_is_off(shell: Shell) -> None:
    shell.install("metal2")
    shell.bootstrap()
    shell.wait(10)
    shell.install("metal1")
    shell.wait_for(lambda: shell.members().get("metal1") == "false")
    shell.world.machines.power_off("metal1", clean=False)
    shell.wait_for(lambda: "192.168.0.99" not in shell.world.hosts, within=30)
    shell.world.machines.power_on("metal1")
    shell.wait_for(lambda: shell.world.hosts.get("192.168.0.99") == "target")


def test_member_that_leaves_is_gone(shell: Shell) -> None:
    shell.install("metal2")
    shell.bootstrap()
    shell.wait(10)
    shell.install("metal1")
    shell.wait_for(lambda: shell.members().get("metal1") == "false")
    shell.wait(60)
    shell.ok("talosctl", "etcd", "leave", *shell.auth("metal1"))
    assert shell.members() == {"metal2": "false"}
    assert "error getting members: rpc error" in shell.error("talosctl", "etcd", "members", *shell.auth("metal1"))
    assert "no such file or directory" in shell.error("talosctl", "list", "/var/lib/etcd", *shell.auth("metal1"))


def test_virtual_address_is_away_for_a_minute_after_its_holder_has_left(shell):
    shell.install("metal2")
    shell.bootstrap()
    shell.install("metal1")
    shell.wait(120)
    shell.ok("talosctl", "etcd", "leave", *shell.auth("metal2"))
    shell.wait(50)
    assert [host in shell.world.hosts for host in ("192.168.0.12", "192.168.0.99")] == [True, False]
    shell.wait_for(lambda: "192.168.0.99" in shell.world.hosts, within=15)


def test_api_server_restarts_some_seconds_after_a_patch(shell):
    shell.install("metal2")
    shell.bootstrap()
    shell.ok("talosctl", *network.VIRTUAL_ADDRESS_PATCH, *shell.auth("metal2"), stdin=network.virtual_address_patch("192.168.0.100", "ens18"))
    for expected in ((True, "1"), (False, "1"), (True, "2")):
        pod = shell.world.store.get("target", "Pod", "kube-system", "kube-apiserver-metal2")
        assert ("192.168.0.13" in shell.world.hosts, pod["metadata"]["annotations"]["talos.dev/secrets-version"]) == expected
        shell.wait(30)


def test_control_plane_that_has_waited_30_minutes_joins_only_after_its_restart(shell):
    shell.install("metal1")
    shell.wait(31 * 60)
    shell.install("metal2")
    shell.bootstrap()
    shell.wait(600)
    assert "Failed" in shell.ok("talosctl", "service", *shell.auth("metal1"))
    assert "metal1" not in shell.members()
    shell.wait(40 * 60)
    assert shell.members()["metal1"] == "false"


def test_control_plane_reboots_only_while_it_waits_for_its_bootstrap(shell: Shell) -> None:
    """It does not wait for a network plugin."""
    shell.install("metal2")
    running = shell.world.talos.running
    first_boot = running["metal2"]
    shell.wait(69 * 60)
    assert running["metal2"] is first_boot
    shell.wait(10 * 60)
    second_boot = running["metal2"]
    assert second_boot is not first_boot
    shell.bootstrap()
    shell.wait(3 * 3600)
    assert running["metal2"] is second_boot
    assert shell.stage("metal2") == "running"


def test_copied_world_develops_equally(shell: Shell) -> None:
    shell.install("metal2")
    copy = pickle.loads(pickle.dumps(shell.world))  # noqa: S301 (created in this line)
    for world in (shell.world, copy):
        world.commands["talosctl"](world, ["talosctl", "bootstrap", *shell.auth("metal2")], "")
        world.run_until(world.now + 300)
    assert copy.hosts == shell.world.hosts
    assert copy.store.versions == shell.world.store.versions
