"""A plan that differs from the record of a machine. `tests/long/moves/test_changed_machines.py` has whole conversions."""

from dataclasses import replace

import pytest

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import MachineSettings, Node, NodeInventory
from portkey_migrate.core.model.hardware import Disk, Hardware, Link
from portkey_migrate.core.model.results import ok
from portkey_migrate.machines.talos.checks import machine_is_in_maintenance
from portkey_migrate.machines.talos.installation import installer_fits_the_machine
from portkey_migrate.machines.talos.replanning import replanned
from portkey_migrate.systems.talos import install_disk

K3S = Disk("/dev/sda", 10**11, serial="A", links=("/dev/disk/by-id/ata-A",), content=("ext4",), has_k3s=True)
SPARE = Disk("/dev/sdb", 10**11, serial="B", links=("/dev/disk/by-id/ata-B",))
DATA = Disk("/dev/sdc", 10**12, serial="C", content=("xfs",), is_kept=True)
CARDS = (Link("eth0", "02:00:00:00:00:01", addresses=("192.168.0.11/24",)), Link("eth1", "02:00:00:00:00:02", addresses=("10.0.0.11/24",)))
PC = Node("metal1", 0, "controlplane", mac=CARDS[0].mac, install_disk=K3S.name)
RECORD = NodeInventory("metal1", "192.168.0.11", mac=PC.mac, hardware=Hardware((K3S, SPARE, DATA), CARDS, erased=(K3S.name,)))


def context_with(home, **changes):
    return replace(home.context("metal1"), node=replace(PC, **changes), machine=RECORD)


def new_record(home, **changes):
    context = context_with(home, **changes)
    return replanned(context, context.node, RECORD, 0)


def test_other_name_of_the_same_disk_is_no_change(home):
    assert new_record(home, install_disk=K3S.lasting_name) is None


def test_disk_in_an_own_configuration_counts(home):
    (home.folder / "own.yaml").write_text(f"machine: {{install: {{disk: {SPARE.lasting_name}}}}}")
    assert new_record(home, config="own.yaml").machine.hardware.erased_disks == [SPARE]


@pytest.mark.parametrize(
    ("changes", "why"),
    [
        ({"install_disk": DATA.name}, "which an app keeps"),
        ({"install_disk": ""}, "does not say which one"),
        ({"mac": CARDS[1].mac}, "one of its other network interfaces"),
        ({"board": "rock64"}, "began with no `board`"),
        ({"vm": 107}, "began with no `vm`"),
    ],
)
def test_value_that_cannot_be_used_is_refused(home, changes, why):
    with pytest.raises(Blocked, match=why):
        new_record(home, **changes)


def test_k3s_disk_that_talos_identifies_differently_is_not_taken_for_a_new_one():
    as_talos_sees_it = Disk("/dev/sdb", K3S.size, links=("/dev/disk/by-id/usb-X",), content=("ext4",))
    assert install_disk.added([K3S], [as_talos_sees_it]) == []
    assert [disk.name for disk in install_disk.added([K3S], [K3S, as_talos_sees_it])] == ["/dev/disk/by-id/usb-X"]


@pytest.mark.parametrize("install", ["disk: /dev/sda", "disk: /dev/sdx", "diskSelector: {type: ssd}"])
def test_patch_may_not_lead_to_another_disk(tmp_path, install):
    node = replace(PC, machine=MachineSettings(patches=("patch.yaml",)))
    (tmp_path / "patch.yaml").write_text("machine: {install: {disk: /dev/sdb, wipe: true}}")
    install_disk.refuse_other_disk_in_patches([K3S, SPARE], [SPARE], node, str(tmp_path))
    (tmp_path / "patch.yaml").write_text(f"machine: {{install: {{{install}}}}}")
    with pytest.raises(Blocked, match=r"patch\.yaml could make Talos erase a disk"):
        install_disk.refuse_other_disk_in_patches([K3S, SPARE], [SPARE], node, str(tmp_path))


def test_conversion_that_has_begun_waits_for_an_installer_that_works_with_uefi(home):
    def result(tag):
        context = context_with(home, machine=MachineSettings(installer=f"ghcr.io/siderolabs/installer:{tag}"))
        context.migration.passed_entry_check = lambda *_: ok(value="uefi")
        return installer_fits_the_machine(context)

    assert (result("v1.14.1").verdict, result("v1.14.1").owner_can_mend) == ("block", True)
    assert result("v1.14.9").passes


def test_board_with_another_mac_address_waits_for_the_printed_line(home):
    context = context_with(home, board="rock64")
    context.plan = replace(home.plan, nodes={**home.plan.nodes, "metal1": context.node})
    result = machine_is_in_maintenance(context)
    assert (result.verdict, result.owner_can_mend) == ("block", True)
    assert f'mac: "{home.macs[107]}"' in [fix.to_copy for fix in result.fixes]
    assert machine_is_in_maintenance(context_with(home, board="rock64", mac=home.macs[107])).verdict == "ok"
