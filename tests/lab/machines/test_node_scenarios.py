"""The scenarios of nodes change what their name says, and no user notices those that come before a conversion."""

from typing import Any

import pytest

from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.lab.scenarios.changes import k3s_disk
from portkey_migrate.lab.scenarios.k3s import LOCK
from portkey_migrate.lab.verdict.judge import users
from tests.lab.machines.conftest import METAL2, OPERATOR, Home

BEFORE = [name for name, one in scenarios.registry().items() if one.subject == "node" and not one.after]


def detach(home: Home) -> None:
    home.power("metal2", "shutdown")
    home.delete_node("metal2")
    home.wait_until(lambda: home.node("metal2") is None)
    home.ask("PUT", f"{METAL2}/config", delete="scsi0")


@pytest.mark.parametrize("name", BEFORE)
def test_scenario_before_a_conversion_causes_no_outage(name: str, home: Home) -> None:
    scenarios.apply(home.world, name, "metal2")
    assert {status["serves"] for status in users(home.world).values()} == {"source"}
    assert home.accepts_writes()


def test_pods_of_a_drained_node_stay_pending(home: Home) -> None:
    scenarios.apply(home.world, "pods-do-not-fit", "metal2")
    home.patch_node("metal2", {"spec": {"unschedulable": True}})
    (pod, *_) = [one for one in home.pods_on("metal2") if one["metadata"]["namespace"] == "excalidraw"]
    home.world.store.delete("source", "Pod", "excalidraw", pod["metadata"]["name"], OPERATOR)
    home.wait(30)
    (pending,) = home.world.store.list("source", "Pod", "excalidraw")
    (scheduled,) = [one for one in pending["status"]["conditions"] if one["type"] == "PodScheduled"]
    assert scheduled["message"] == "0/3 nodes are available: 1 node(s) were unschedulable, 2 Insufficient memory."
    home.patch_node("metal2", {"spec": {"unschedulable": None}})
    home.wait(30)
    assert home.world.store.list("source", "Pod", "excalidraw")[0]["status"]["phase"] == "Running"


def test_pod_with_data_on_a_node_runs_only_there(home: Home) -> None:
    scenarios.apply(home.world, "data-on-node-disk", "metal2")
    (pod,) = home.world.store.list("source", "Pod", "music")
    assert (pod["spec"]["nodeName"], pod["status"]["phase"]) == ("metal2", "Running")
    home.patch_node("metal2", {"spec": {"unschedulable": True}})
    home.world.store.delete("source", "Pod", "music", pod["metadata"]["name"], OPERATOR)
    home.wait(30)
    (pod,) = home.world.store.list("source", "Pod", "music")
    assert "2 node(s) didn't match PersistentVolume's node affinity" in str(pod["status"])


def test_unhealthy_member_leaves_no_quorum_without_this_node(home: Home) -> None:
    scenarios.apply(home.world, "member-unhealthy", "metal2")
    home.power("metal2", "shutdown")
    assert not home.accepts_writes()


def test_removal_waits_for_the_other_server(home: Home) -> None:
    from portkey_migrate.lab.scenarios.k3s import stop_another

    home.power("metal2", "shutdown")
    home.delete_node("metal2")
    stop_another(home.world, "metal2")
    home.wait(60)
    assert home.node("metal2") is not None
    home.wait_until(lambda: home.node("metal2") is None, within=200)
    assert home.members() == ["metal0", "metal1"]


def test_old_k3s_disk_boots_again(home: Home) -> None:
    """It is the first in the boot order, so K3s rejoins as a new member."""
    detach(home)
    scenarios.apply(home.world, "k3s-disk-attached", "metal2")
    home.power("metal2", "start")
    home.wait_until(lambda: home.members() == ["metal0", "metal1", "metal2"], within=300)
    assert k3s_disk(home.world, "metal2").content["aside"]


@pytest.mark.parametrize(
    ("name", "call", "refusal"),
    [
        ("vm-storage-full", ("PUT", f"{METAL2}/config", {"scsi1": "local-lvm:50"}), "not enough free space"),
        ("iso-missing", ("PUT", f"{METAL2}/config", {"ide2": "local:iso/talos-v1.12.3-nocloud-amd64.iso,media=cdrom"}), "volume 'local:iso/"),
        ("vm-id-taken", ("POST", "/nodes/rivendell/qemu", {"vmid": 114}), "unable to create VM 114 - VM 114 already exists"),
    ],
)
def test_proxmox_refuses_the_change(name: str, call: tuple[str, str, dict[str, Any]], refusal: str, home: Home) -> None:
    assert home.call(call[0], call[1], **call[2]).status == 200
    home.ask("PUT", f"{METAL2}/config", delete="scsi1,ide2")
    home.wait(60)
    home.pve.vms.pop(114, None)
    scenarios.apply(home.world, name, "metal2")
    assert home.call(call[0], call[1], **call[2]).reason.startswith(refusal)


def test_start_of_a_vm_fails_in_its_task(home: Home) -> None:
    detach(home)
    scenarios.apply(home.world, "vm-task-failed", "metal2")
    assert home.run_task("POST", f"{METAL2}/status/start") == "start failed: QEMU exited with code 1"
    assert home.vm("metal2").status == "stopped"


def test_vm_has_another_mac(home: Home) -> None:
    detach(home)
    scenarios.apply(home.world, "vm-mac-differs", "metal2")
    assert home.machine("metal2").mac == "bc:24:11:00:00:01"


def test_kured_reboots_another_server_and_gives_its_lock_back(home: Home) -> None:
    """With two servers left, etcd loses its quorum meanwhile."""
    home.power("metal2", "shutdown")
    home.delete_node("metal2")
    home.wait_until(lambda: home.node("metal2") is None)
    scenarios.apply(home.world, "node-reboots-itself", "metal2")
    home.wait(300)
    (outage,) = home.world.control_planes.outages
    assert outage.cause == "scenario node-reboots-itself"
    assert outage.end is not None
    daemonset: Any = home.world.store.get("source", "DaemonSet", "kube-system", "kured")
    assert LOCK not in daemonset["metadata"].get("annotations", {})
    assert "unschedulable" not in home.node("metal0")["spec"]


def test_member_is_not_removed(home: Home) -> None:
    scenarios.apply(home.world, "member-not-removed", "metal2")
    home.power("metal2", "shutdown")
    home.delete_node("metal2")
    home.wait(300)
    assert home.members() == ["metal0", "metal1", "metal2"]


def test_k3s_does_not_start_any_more(home: Home) -> None:
    scenarios.apply(home.world, "member-not-back", "metal2")
    home.power("metal2", "shutdown")
    home.power("metal2", "start")
    home.wait(300)
    assert not home.is_ready("metal2")
