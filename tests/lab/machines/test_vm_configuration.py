"""VMs of Proxmox: their configuration, disks and power (facts/proxmox#detached-disks)."""

import json
from typing import Any

import pytest

from portkey_migrate.lab import copies
from tests.lab.machines.conftest import METAL2, Home

K3S_DISK = "local-lvm:vm-104-disk-0"


def config(home: Home) -> dict[str, Any]:
    found: dict[str, Any] = home.ask("GET", f"{METAL2}/config")
    return found


def refusal(home: Home, **parameters: Any) -> tuple[int, str]:
    reply = home.call("PUT", f"{METAL2}/config", **parameters)
    return reply.status, reply.reason


def test_detached_disk_stays_as_unused_until_that_is_deleted(home: Home) -> None:
    home.power("metal2", "stop")
    before = config(home)
    home.ask("PUT", f"{METAL2}/config", delete="scsi0", digest=before["digest"])
    detached = config(home)
    assert ("scsi0" in detached, detached["unused0"], detached["boot"]) == (False, K3S_DISK, "order=ide2;net0")
    assert home.machine("metal2").boots == []
    home.ask("PUT", f"{METAL2}/config", scsi0=before["scsi0"])
    assert ("unused0" in config(home), config(home)["scsi0"]) == (False, before["scsi0"])
    home.ask("PUT", f"{METAL2}/config", delete="scsi0")
    home.ask("PUT", f"{METAL2}/config", delete="unused0")
    volumes = home.ask("GET", "/nodes/gondor/storage/local-lvm/content", vmid=104)
    assert (volumes, refusal(home, scsi0=K3S_DISK)) == ([], (500, f"volume '{K3S_DISK}' does not exist"))


def test_disk_that_a_snapshot_needs_is_not_deleted(home: Home) -> None:
    assert home.run_task("POST", f"{METAL2}/snapshot", snapname="before") == "OK"
    home.power("metal2", "stop")
    home.ask("PUT", f"{METAL2}/config", delete="scsi0")
    assert refusal(home, delete="unused0") == (500, f"unable to delete '{K3S_DISK}' - volume is still in use (snapshot?)")
    assert config(home)["unused0"] == K3S_DISK


def test_forced_deletion_destroys_the_disk(home: Home) -> None:
    home.power("metal2", "stop")
    home.ask("PUT", f"{METAL2}/config", delete="scsi0", force=1)
    assert not {"scsi0", "unused0"} & set(config(home))
    assert home.ask("GET", "/nodes/gondor/storage/local-lvm/content", vmid=104) == []


def test_outdated_digest_is_refused(home: Home) -> None:
    digest = config(home)["digest"]
    home.ask("PUT", f"{METAL2}/config", description="somebody was here")
    assert refusal(home, description="us", digest=digest) == (500, "checksum mismatch (file change by other user?)")
    assert home.call("POST", f"{METAL2}/config", description="us", digest=digest).status == 500
    assert config(home)["description"] == "somebody was here"


@pytest.mark.parametrize(
    ("parameters", "reason"),
    [
        ({"usb0": "host=10c4:ea60"}, "only root can set 'usb0' config for real devices"),
        ({"delete": "hostpci0"}, "only root can set 'hostpci0' config for non-mapped devices"),
        ({"boot": "order=scsi1"}, "invalid bootorder: device 'scsi1' does not exist'"),
        ({"ide2": "local:iso/missing.iso,media=cdrom"}, "volume 'local:iso/missing.iso' does not exist"),
        ({"scsi1": "local-lvm:5000"}, "not enough free space"),
    ],
)
def test_impossible_change_is_refused(parameters: dict[str, str], reason: str, home: Home) -> None:
    status, found = refusal(home, **parameters)
    assert (status, found[: len(reason)]) == (500, reason)


def test_new_disk_and_iso_boot_in_the_given_order(home: Home) -> None:
    home.power("metal2", "stop")
    home.ask("PUT", f"{METAL2}/config", delete="scsi0")
    assert home.run_task("POST", f"{METAL2}/config", scsi0="local-lvm:50,discard=on") == "OK"
    home.ask("PUT", f"{METAL2}/config", ide2="local:iso/talos-v1.12.3-nocloud-amd64.iso,media=cdrom")
    home.ask("PUT", f"{METAL2}/config", boot="order=scsi0;ide2")
    assert config(home)["scsi0"] == "local-lvm:vm-104-disk-1,discard=on,size=50G"
    assert home.machine("metal2").boots == ["local-lvm:vm-104-disk-1", "iso"]


def test_change_of_a_running_vm_waits_until_it_is_off(home: Home) -> None:
    home.ask("PUT", f"{METAL2}/config", memory="8192")
    assert (config(home)["memory"], home.ask("GET", f"{METAL2}/config", current=1)["memory"]) == ("8192", "27000")
    home.power("metal2", "shutdown")
    home.power("metal2", "start")
    assert home.machine("metal2").memory == 8192


def test_vm_is_created_and_destroyed(home: Home) -> None:
    settings = {"vmid": 114, "name": "metal3", "memory": "10240", "cores": 4, "scsi0": "local-lvm:50", "net0": "virtio,bridge=vmbr0"}
    assert home.run_task("POST", "/nodes/rivendell/qemu", **settings, boot="order=scsi0") == "OK"
    assert home.machine("metal3").mac.startswith("bc:24:11:")
    taken = home.call("POST", "/nodes/rivendell/qemu", **settings)
    assert taken.reason == "unable to create VM 114 - VM 114 already exists on node 'rivendell'"
    assert home.run_task("DELETE", "/nodes/rivendell/qemu/114") == "OK"
    assert "metal3" not in home.world.machines.machines


def test_vm_without_room_for_its_disk_does_not_exist_afterwards(home: Home) -> None:
    status = home.run_task("POST", "/nodes/rivendell/qemu", vmid=114, scsi0="local-lvm:5000")
    assert status.startswith("unable to create VM 114 - not enough free space")
    assert 114 not in home.pve.vms


def test_host_without_memory_starts_no_vm(home: Home) -> None:
    assert home.run_task("POST", "/nodes/gondor/qemu", vmid=120, memory="8192") == "OK"
    assert home.run_task("POST", "/nodes/gondor/qemu/120/status/start") == "start failed: QEMU exited with code 1"


def test_command_runs_through_the_guest_agent(home: Home) -> None:
    pid = home.ask("POST", f"{METAL2}/agent/exec", command=["no-such-program", "x"])["pid"]
    home.wait(1)
    status = home.ask("GET", f"{METAL2}/agent/exec-status", pid=pid)
    assert (status["exited"], status["exitcode"]) == (1, 127)
    home.power("metal2", "stop")
    assert home.call("POST", f"{METAL2}/agent/exec", command=["true"]).reason == "VM 104 is not running"


def test_rollback_restores_the_configuration_and_the_disks(home: Home) -> None:
    assert home.run_task("POST", f"{METAL2}/snapshot", snapname="before") == "OK"
    home.disk("metal2").content["enabled"] = False
    home.ask("PUT", f"{METAL2}/config", description="later")
    assert home.run_task("POST", f"{METAL2}/snapshot/before/rollback") == "OK"
    assert ("description" in config(home), home.disk("metal2").content["enabled"], home.vm("metal2").status) == (False, True, "stopped")


def test_copy_of_the_world_keeps_vm_and_machine_together(home: Home, tmp_path: Any) -> None:
    copies.save(home.world, None, tmp_path)
    copy = copies.load(tmp_path)
    assert copy.pve.vms[104].machine is copy.machines.machines["metal2"]
    assert json.dumps(sorted(copy.machines.machines)) == '["metal0", "metal1", "metal2"]'
