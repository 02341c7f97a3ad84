"""What counts as the mount of a disk with data. tests/e2e/areas/machines/test_talos_vm.py asks a real Talos."""

import json

import pytest

from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Change, Ref
from portkey_migrate.core.ports import CommandResult

ADDRESS, UUID = "192.168.0.11", "7d1f3c52-9a0e-4b6d-8c27-5e4a1b90f3db"
SYSTEM = "/dev/sda3 /var xfs rw 0 0\n"
MOUNTED = f"{SYSTEM}/dev/sdc1 /var/mnt/{UUID} ext4 rw,relatime 0 0\n"


def is_mounted(home, mounts, uuids):
    answers = {"read": mounts, "get": "\n".join(json.dumps({"spec": {"dev_path": device, "uuid": uuid}}) for device, uuid in uuids.items())}
    talos = home.new_talos()
    talos.run = lambda arguments: CommandResult(0, answers[arguments[0]], "")
    return talos.is_mounted(ADDRESS, UUID)


def test_connected_disk_counts_only_once_the_kernel_has_mounted_it(home):
    assert [is_mounted(home, mounts, {"/dev/sdc1": UUID}) for mounts in (SYSTEM, MOUNTED)] == [False, True]


@pytest.mark.parametrize("uuids", [{}, {"/dev/sdd1": UUID}, {"/dev/sdc1": "another"}], ids=["unplugged", "plugged-in-again", "another-disk"])
def test_mount_without_its_disk_is_neither_mounted_nor_unmounted(home, uuids):
    with pytest.raises(Unreachable, match="has lost the disk /dev/sdc1"):
        is_mounted(home, MOUNTED, uuids)


def test_runbook_unmounts_the_disk_without_a_restart(home):
    patch, show = home.new_talos().manual_commands(Change(Ref("talos", "ExistingVolume", ADDRESS, UUID), {"exists": True}, None))
    assert patch[:6] == ["talosctl", "patch", "machineconfig", "--mode", "no-reboot", "--patch"]
    assert json.loads(patch[6]) == {"apiVersion": "v1alpha1", "kind": "ExistingVolumeConfig", "name": UUID, "$patch": "delete"}
    assert (show[1], show[-1], patch[-1]) == ("mounts", ADDRESS, ADDRESS)
