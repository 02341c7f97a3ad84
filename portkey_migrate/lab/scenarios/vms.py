"""Scenarios of Proxmox VE: VMs with their disks, snapshots and devices."""

from collections.abc import Callable

from portkey_migrate.lab.faults import CallHook, add_hook
from portkey_migrate.lab.initial_objects import INITIAL_WRITER
from portkey_migrate.lab.machines.machine import Machine
from portkey_migrate.lab.pve.endpoints import CLUSTER
from portkey_migrate.lab.pve.vms import Snapshot, Vm, boot_order, update
from portkey_migrate.lab.scenarios.changes import disk_storage, k3s_disk, vm_of
from portkey_migrate.lab.scenarios.scenario import scenario
from portkey_migrate.lab.world import Simulation


@scenario(subject="node")
def firmware_changed(world: Simulation, node: str) -> None:
    """The VM gets another firmware at its next start.

    Somebody has changed the VM from BIOS to UEFI while it runs. K3s' disk would not start after a shutdown.
    """
    vm_of(world, node).pending["bios"] = "ovmf"


@scenario(subject="node")
def foreign_snapshot(world: Simulation, node: str) -> None:
    """A VM has a snapshot that `migrate` did not make.

    The snapshot uses its K3s disk.
    """
    vm_of(world, node).snapshots.append(Snapshot("before-upgrade", "", int(world.now) - 86400, "", vmstate=False))


@scenario(subject="node")
def iso_missing(world: Simulation, node: str) -> None:
    """The Talos ISO is not on the VM's host."""
    world.pve.hosts[vm_of(world, node).node].storages["local"].isos.clear()


@scenario(subject="node", after="detached")
def k3s_disk_attached(world: Simulation, node: str) -> None:
    """The VM boots its old K3s disk again.

    Somebody attached the old K3s disk again and starts K3s from it: the removed server comes back.
    """
    vm, disk = vm_of(world, node), k3s_disk(world, node)
    disk.content["enabled"] = True
    storages = world.pve.hosts[vm.node].storages
    update(vm, storages, {"scsi7": disk.volume}, (), "")
    update(vm, storages, {"boot": f"order={';'.join(['scsi7', *boot_order(vm.expected)])}"}, (), "")


@scenario(subject="node", after="installed", then="rollback")
def k3s_disk_deleted(world: Simulation, node: str) -> None:
    """The detached disk with K3s is deleted.

    Somebody deletes the detached disk with K3s, and the snapshots that use it.
    """
    vm, volume = vm_of(world, node), k3s_disk(world, node).volume
    vm.snapshots.clear()
    key = next(key for key, value in vm.expected.items() if value == volume)
    update(vm, world.pve.hosts[vm.node].storages, {}, (key,), "")


@scenario()
def no_vm_snapshot(world: Simulation, _app: str) -> None:
    """One VM's snapshot is gone after it was made."""
    _once_all_have_snapshots(world, _delete_first)


def _once_all_have_snapshots(world: Simulation, change: Callable[[Simulation, dict[int, str]], None]) -> None:
    """Calls `change` with our newest snapshot of each VM: now, or after the last one is made."""
    if not world.pve.vms:
        return
    server, hook = world.pve, (_once_all_have_snapshots, (change,))
    server.after_snapshot = [other for other in server.after_snapshot if other != hook]
    newest = {vm.vmid: one.name for vm in server.vms.values() for one in vm.snapshots if one.name.startswith("pm-")}
    if len(newest) < len(server.vms):
        server.after_snapshot.append(hook)
    else:
        change(world, newest)


def _delete_first(world: Simulation, snapshots: dict[int, str]) -> None:
    first = min(snapshots)
    world.pve.remove_snapshot(world.pve.vms[first], snapshots[first])


_SNAPSHOT_AGE = 25 * 3600


@scenario()
def vm_snapshot_too_old(world: Simulation, _app: str) -> None:
    """The VMs' snapshots are 25 hours old.

    The limit is 24 hours.
    """
    _once_all_have_snapshots(world, _age)


def _age(world: Simulation, snapshots: dict[int, str]) -> None:
    for vm in world.pve.vms.values():
        vm.snapshots = [one._replace(snaptime=int(world.now) - _SNAPSHOT_AGE) if one.name == snapshots[vm.vmid] else one for one in vm.snapshots]


@scenario(subject="node")
def other_vm(world: Simulation, _app: str) -> None:
    """The VM in the plan is not the machine of the K3s node.

    The plan names the VM of another machine: the K3s nodes report other hardware UUIDs than their VMs have.
    """
    for n, node in enumerate(world.store.list("source", "Node")):
        patch = {"status": {"nodeInfo": {"systemUUID": f"00000000-0000-4000-8000-{n:012d}"}}}
        world.store.patch("source", "Node", "", node["metadata"]["name"], patch, INITIAL_WRITER)


@scenario(needs=("device",))
def usb_mapping_missing(world: Simulation, _app: str) -> None:
    """The resource mapping of the USB stick lists only the host into which it is plugged."""
    for device in world.usb.devices.values():
        device.mapped = [device.host]


@scenario(passes=True)
def stick_not_plugged(world: Simulation, _app: str) -> None:
    """The operator forgets to plug the USB stick into the new host.

    The operator says that the USB stick is plugged into the new host, but it is not (facts/proxmox#usb-devices).
    """
    world.usb.is_forgotten = True


@scenario(after="quiesced", passes=True)
def stick_plugged(world: Simulation, _app: str) -> None:
    """The USB stick is plugged into the other host.

    Somebody plugs the USB stick into the other host that its mapping knows. For labs in which a person answers the questions.
    """
    devices = world.usb
    for name, device in devices.devices.items():
        devices.plug(name, next(host for host in device.mapped if host != device.host))


@scenario(subject="node", passes=True)
def vm_config_changed(world: Simulation, node: str) -> None:
    """Somebody edits the VM's configuration at the same time.

    Somebody edits the VM's configuration just before a change of `migrate` arrives. Its digest is then outdated.
    """
    for method in ("PUT", "POST"):
        add_hook(world, CallHook("before", CLUSTER, method, f"/qemu/{vm_of(world, node).vmid}/config", describe, (node,)))


def describe(world: Simulation, node: str) -> None:
    vm = vm_of(world, node)
    vm.config["description"] = f"{vm.config.get('description', '')}edited "


_ID, _HOST = 114, "rivendell"


@scenario(subject="node")
def vm_id_taken(world: Simulation, _node: str) -> None:
    """The id of the new VM belongs to another VM."""
    world.pve.vms[_ID] = Vm(_ID, "windows", _HOST, Machine("windows", "bc:24:11:00:00:02", on=False), {"name": "windows", "memory": "4096"})


@scenario(subject="node", after="detached", passes=True)
def vm_mac_differs(world: Simulation, node: str) -> None:
    """The VM has a new network interface with another MAC address.

    Somebody gave the VM a new network device. Its machine is recognized by the address that the VM has now.
    """
    vm = vm_of(world, node)
    update(vm, world.pve.hosts[vm.node].storages, {"net0": "virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1"}, (), "")


@scenario(subject="node")
def vm_protected(world: Simulation, node: str) -> None:
    """The VM is protected against the removal of its disks.

    The VM has the option `protection`, with which Proxmox refuses to detach a disk.
    """
    vm_of(world, node).config["protection"] = "1"


@scenario(subject="node")
def vm_storage_full(world: Simulation, node: str) -> None:
    """The storage has no space for the new disk.

    The storage of the VM's disks has room for 10 GiB.
    """
    storage = disk_storage(world, node)
    storage.used_by_others += storage.free - 10


@scenario(subject="node", after="detached")
def vm_task_failed(world: Simulation, _node: str) -> None:
    """The next start of a VM fails.

    Proxmox accepts the next start of a VM, and its task fails. The conversion is rolled back.
    """
    world.pve.failures["qmstart"] = "start failed: QEMU exited with code 1"
