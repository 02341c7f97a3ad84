"""The steps for the VM of a node, and the commands on its machine, against the lab: K3s' disk goes, Talos' disk comes, and back."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import Change, MachineSettings, Node, NodeInventory, Ref
from portkey_migrate.core.ports import CommandResult
from portkey_migrate.journal.earlier_releases.changes import todays_change
from portkey_migrate.machines.proxmox.efi_disks import AttachNewEfiDisk
from portkey_migrate.machines.proxmox.snapshots import VmSnapshot
from portkey_migrate.machines.proxmox.steps import AttachNewDisk, DetachDisk, EjectIso, PowerOff, prepare_for_talos
from portkey_migrate.moves.registry import check_by_id
from portkey_migrate.systems.k3s.hosts import Hosts, over_ssh
from portkey_migrate.systems.k3s.snapshot_copies import SnapshotCopies
from portkey_migrate.systems.proxmox import proxmox_of
from tests.machines.proxmox.conftest import Host
from tests.machines.proxmox.test_machine_steps import change_of
from tests.support.journals import EMPTY_PLAN
from tests.support.lab_worlds import new_world

SETTINGS = MachineSettings(
    iso="local:iso/talos-v1.12.3-nocloud-amd64.iso", installer="x", storage="local-lvm", disk=50, gateway="192.168.0.1", nameserver="192.168.0.1"
)
OLD_ISO = "local:iso/old-installer.iso"
INVENTORY = NodeInventory("metal2", "192.168.0.13", host="gondor", server=True, etcd=True, disk="scsi0", volume="local-lvm:vm-104-disk-0")


@pytest.fixture
def context(host: Host) -> Context:
    host.world = new_world("portkey-k3s", 5)
    context = Context(
        "node/metal2",
        "pm-1a2b-7",
        host,
        {"proxmox": host.client()},
        host.fetch,
        lambda *_: CommandResult(0, "", ""),
        plan=EMPTY_PLAN,
        migration=NothingBegun(),
    )
    context.node, context.machine = Node("metal2", 104, "controlplane", machine=SETTINGS), INVENTORY
    return context


def send(context: Context, change: Change, name: str) -> None:
    """Sends a change and waits until its task has ended and its effect can be read."""
    context.systems["proxmox"].send(change, context.get(change.ref), name)
    for _ in range(100):
        if change.compare(context.get(change.ref)) == "after":
            return
        context.clock.sleep(1.0)
    raise AssertionError(f"{name} has no effect: {proxmox_of(context).task(104)}")


def test_vm_boots_talos_and_gets_its_k3s_disk_back(host: Host, context: Context) -> None:
    machine, before = host.pve.vms[104].machine, dict(host.pve.vms[104].config)
    undos: list[Change] = []
    for step in (PowerOff(104), DetachDisk(104), *prepare_for_talos(104)):
        change, _ = change_of(step, context)
        undos = [*step.rollback(change, context), *undos]
        send(context, change, step.name)
    assert machine.boots == ["local-lvm:vm-104-disk-1", "iso"]
    assert machine.cloud_init["ipconfig0"].startswith("ip=192.168.0.13/")
    for n, change in enumerate(undos):
        send(context, change, f"undo-{n}")
    config = host.pve.vms[104].config
    assert {key: config.get(key) for key in before} == before


def test_k3s_disk_that_was_attached_again_is_found(context: Context) -> None:
    """It has to be detached before Talos is installed, and before the machine returns to K3s."""
    for step in (PowerOff(104), DetachDisk(104)):
        change, _ = change_of(step, context)
        send(context, change, step.name)
        context.changes = {**context.changes, step.name: change}
    assert check_by_id("k3s-disk-is-detached").run(context).verdict == "ok"
    attached = Change(Ref("proxmox", "VMConfig", "", "104"), {"config.scsi7": None}, {"config.scsi7": INVENTORY.volume})
    context.systems["proxmox"].send(attached, context.get(attached.ref), "by hand")
    result = check_by_id("k3s-disk-is-detached").run(context)
    assert (result.verdict, result.fix) == ("block", "qm set 104 --delete scsi7")
    assert check_by_id("k3s-disk-is-kept").run(context).passes


def test_undo_does_not_destroy_the_efi_disk_of_k3s(host: Host, context: Context) -> None:
    """Somebody has attached it again by hand, in the place of the new one."""
    step, ref = AttachNewEfiDisk(104), Ref("proxmox", "VMConfig", "", "104")
    send(context, change_of(PowerOff(104), context)[0], "off")
    change, _ = change_of(step, context)
    send(context, change, step.name)
    assert change.inverse.compare(step.observe(ref, context, attempted=False)) == "before"
    context.machine = replace(INVENTORY, efi_volume=host.pve.vms[104].config["efidisk0"].partition(",")[0])
    assert change.inverse.compare(step.observe(ref, context, attempted=False)) == "after"


def test_talos_disk_that_a_snapshot_holds_is_kept_by_the_undo(host: Host, context: Context) -> None:
    """Apps that move after the conversion need new snapshots of all VMs, and Proxmox refuses to destroy a disk that one of them uses."""
    for step in (PowerOff(104), AttachNewDisk(104)):
        change, _ = change_of(step, context)
        send(context, change, step.name)
    context.systems["proxmox"].send(*change_of(VmSnapshot(104), context), "snapshot")
    context.clock.sleep(120.0)
    send(context, change.inverse, "undo")
    assert host.pve.vms[104].config["unused0"] == "local-lvm:vm-104-disk-1"


def test_caches_of_a_host_count_as_free_memory(host: Host, context: Context) -> None:
    used = sum(vm.memory for vm in host.pve.vms.values() if vm.node == "gondor")
    assert proxmox_of(context).free_memory("gondor") == (host.pve.hosts["gondor"].memory - used) * 2**20


def test_units_of_a_machine_are_read(host: Host, context: Context, tmp_path: Path) -> None:
    def run_command(argv: Sequence[str], timeout: float, stdin: str = "") -> CommandResult:
        result = host.world.commands[argv[0]](host.world, argv, stdin)
        return CommandResult(result["code"], result["stdout"], result["stderr"])

    hosts = Hosts(over_ssh(run_command, ["ssh", "root@{address}"]), host.sleep, SnapshotCopies(tmp_path))
    unit = hosts.read(Ref("hosts", "Unit", "metal2@192.168.0.13", "k3s.service"))
    assert unit.object == {"enabled": True, "active": True, "restarts": True, "state": "active"}


# ---- VMs and storages that differ from the usual ones ----


def convert(context):
    """Returns each step with its undo, the last one first."""
    undos = []
    for step in (PowerOff(104), DetachDisk(104), *prepare_for_talos(104), EjectIso(104)):
        change, _ = change_of(step, context)
        undos[:0] = [(step, undo) for undo in step.rollback(change, context)]
        send(context, change, step.name)
    return undos


def undo_all(undos, context):
    for step, recorded in undos:
        undo = step.undo_to_send(recorded, context.get(recorded.ref), context)
        assert undo.compare(context.get(undo.ref)) != "elsewhere"
        send(context, undo, f"undo-{step.name}")


@pytest.mark.parametrize(
    ("medium", "deleted", "afterwards"),
    [
        (OLD_ISO, "", OLD_ISO),
        (OLD_ISO, OLD_ISO, "none"),
        (OLD_ISO, SETTINGS.iso, OLD_ISO),
        ("none", SETTINGS.iso, "none"),
        ("cdrom", "", "none"),
    ],
)
def test_k3s_disk_returns_although_proxmox_would_refuse_the_medium_of_a_drive(host, context, medium, deleted, afterwards):
    vm = host.pve.vms[104]
    storage = host.pve.hosts["gondor"].storages["local"]
    storage.isos.append(OLD_ISO)
    vm.config["ide2"] = f"{medium},media=cdrom"
    undos = convert(context)
    storage.isos = [iso for iso in storage.isos if iso != deleted]
    undo_all(undos, context)
    assert (vm.status, vm.machine.boots[0], vm.config["ide2"].partition(",")[0]) == ("running", INVENTORY.volume, afterwards)


@pytest.mark.parametrize("line", ["{},iothread=1,size=64G,discard=on", "ssd=on,file={},backup=no"])
def test_disk_whose_line_was_written_by_hand_returns(host, context, line):
    vm = host.pve.vms[104]
    vm.config["scsi0"] = line.format(INVENTORY.volume)
    undo_all(convert(context), context)
    assert (vm.status, vm.machine.boots[0]) == ("running", INVENTORY.volume)


def test_undo_that_an_earlier_release_has_recorded_gets_the_spelling_of_proxmox(context):
    ref = DetachDisk(104).ref(context)
    recorded = Change(ref, {"config.scsi0": None}, {"config.scsi0": f"{INVENTORY.volume},iothread=1,discard=on"})
    assert todays_change(recorded).after == {"config.scsi0": f"{INVENTORY.volume},discard=on,iothread=1"}


def test_disk_in_a_directory_can_have_snapshots(context):
    context.node = replace(context.node, machine=replace(SETTINGS, storage="local"))
    convert(context)
    assert proxmox_of(context).can_snapshot(104)


def test_storage_that_does_not_exist_is_named(context):
    context.node = replace(context.node, machine=replace(SETTINGS, storage="local-lvn"))
    assert check_by_id("proxmox-has-room").run(context).message == "gondor has no storage local-lvn"
