"""Machines on Proxmox: their power, their disks, and the configuration that Talos needs (facts/proxmox#settings-for-talos).

Each step changes the configuration once. All steps are undone in the reverse order, so that the VM gets its old configuration and its K3s disk back.
"""

import re
from collections.abc import Mapping
from dataclasses import replace
from ipaddress import ip_address, ip_network
from typing import Any, ClassVar, NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Change, Fields, MachineSettings, Node, NodeInventory, Observation, Ref, split_path, value_at
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, warn
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.text import shell_line, shell_word
from portkey_migrate.core.titles import PREPARES_THE_VM, Title
from portkey_migrate.machines.own_node import own_machine
from portkey_migrate.machines.talos.discovery import prefixed_address
from portkey_migrate.systems.proxmox import is_success, proxmox_of
from portkey_migrate.systems.proxmox.vm_configuration import (
    KEPT_BECAUSE,
    REMOVED_VOLUME,
    boot_order,
    card_number,
    drives,
    free_key,
    system_disk,
)
from portkey_migrate.systems.talos.documents import has_guest_agent
from portkey_migrate.systems.talos.network import main_card

SYSTEM = "proxmox"
#: Errors of a Proxmox task if an earlier request of `migrate` was successful.
_OWN_REQUEST_ERRORS = ("already running", "not running", "already exists", "checksum mismatch")
_EMPTY_DRIVE = "none,media=cdrom"


class VmStep(Step):
    """A step for one VM."""

    name_format = "{kind}:{vm}"
    timeout = 180.0
    object_kind: ClassVar[str] = "VMConfig"
    outcome: ClassVar[str] = "is changed"  # what its result says about the VM
    vm: int

    def ref(self, context: Context) -> Ref:
        return Ref(SYSTEM, self.object_kind, "", str(self.vm))

    def verify(self, change: Change, context: Context) -> CheckResult:
        watch, ends = Ref(SYSTEM, change.ref.kind, "", ""), "Proxmox to finish its task"
        task = proxmox_of(context).task(self.vm)
        if task and task["status"] != "stopped":
            return not_yet(f"VM {self.vm}: the Proxmox task is running", watch=watch, waits_for=ends)
        observed = self.observe(change.ref, context, attempted=True)
        if change.compare(observed) == "after":
            return ok(f"VM {self.vm} {self.outcome}")
        error = str(task.get("exitstatus", "")) if task else ""
        if error and not is_success(error) and not any(own in error for own in _OWN_REQUEST_ERRORS):
            return block(f"VM {self.vm}: {error}", Fix(to_copy=f"qm config {shell_word(self.vm)}"))
        return not_yet(f"VM {self.vm} has not been changed yet", watch=watch, waits_for=ends)


# ---- power ----


class PowerOff(VmStep):
    """Shuts a VM with K3s down. `migrate` never cuts its power."""

    kind = "power-off"
    title = Title("Shut the VM down", undo="Start the VM")
    timeout = 360.0  # more than the time for which Proxmox waits
    object_kind: ClassVar[str] = "VM"

    def desired(self, observed: Observation, context: Context) -> Fields:
        _config(observed, self.vm)
        return {"status": "stopped"}


class PowerOn(VmStep):
    """Starts a VM. Its undo cuts the power if the VM does not shut down: it may have found nothing to boot."""

    kind = "power-on"
    title = Title("Start the VM", undo="Shut the VM down")
    timeout = 360.0  # its undo shuts the VM down
    object_kind: ClassVar[str] = "VM"

    def desired(self, observed: Observation, context: Context) -> Fields:
        _config(observed, self.vm)
        return {"status": "running"}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return (replace(change.inverse, sent_only={"force": True}),)


# ---- disks ----


class DetachDisk(VmStep):
    """Detaches the disk with K3s. Proxmox keeps it as `unusedN`, and its undo attaches it again with all options."""

    kind = "detach-disk"
    title = Title("Detach and keep the K3s disk", undo="Attach the K3s disk")

    def desired(self, observed: Observation, context: Context) -> Fields:
        config, machine = _config(observed, self.vm), own_machine(context)
        if config.get(machine.disk, "").partition(",")[0] != machine.volume or not machine.volume:
            raise Blocked(
                f"VM {self.vm} has a different system disk than before: {config.get(machine.disk, 'none')[:100]}", why=f"expected {machine.volume}"
            )
        order = boot_order(config)
        left = [device for device in order if device != machine.disk]
        # Proxmox removes the disk from the boot order itself, which the undo would not restore.
        boot = {"config.boot": _order(left)} if left != order else {}
        return {f"config.{machine.disk}": None, **boot}


class AttachNewDisk(VmStep):
    """Creates the disk for Talos. Its serial number says which transition has made it, and the undo removes only that disk.

    The undo destroys the disk if it is known to have no data. Otherwise it stays as an unused one.
    """

    kind = "attach-new-disk"
    title = PREPARES_THE_VM
    timeout = 600.0

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {f"drives.{free_key(_config(observed, self.vm), 'scsi')}.serial": context.key}

    def sent_only(self, context: Context) -> Fields:
        config = _config(context.get(self.ref(context)), self.vm)
        return {f"config.{free_key(config, 'scsi')}": _new_disk(context)}

    def undo_to_send(self, undo: Change, observed: Observation, context: Context) -> Change:
        if undo.compare(observed) != "before":
            return undo
        drive = split_path(next(iter(undo.after or ())))[1]
        volume = _config(observed, self.vm)[drive].partition(",")[0]
        return replace(undo, sent_only={REMOVED_VOLUME: volume, KEPT_BECAUSE: _reason_to_keep(context)})

    def verify(self, change: Change, context: Context) -> CheckResult:
        result, volume = super().verify(change, context), change.sent_only.get(REMOVED_VOLUME)
        config = _config(context.get(change.ref), self.vm) if volume and result.passes else {}
        key = next((key for key, value in config.items() if value == volume), "")
        if not key:
            return result
        why = change.sent_only.get(KEPT_BECAUSE) or "a snapshot of the VM uses it"
        delete = Fix(to_copy=shell_line(["qm", "set", str(self.vm), "--delete", key]))
        return warn(f"{volume} stays as {key} of VM {self.vm}: {why}", delete, leftover=str(volume))


def _reason_to_keep(context: Context) -> str:
    """Why the Talos disk must not be destroyed; "" if it may."""
    if f"apply-config:{own_machine(context).name}" not in context.changes:
        return ""
    result = context.results.get("talos-disk-has-no-data")
    return "it is not known whether it has data" if result is None else "" if result.verdict == "ok" else str(result.message)


class DeleteK3sDisk(Step):
    """Destroys the K3s disk of a converted machine. Does nothing for a machine that was not converted."""

    kind = "delete-k3s-disk"
    name_format = "{kind}:{node}"
    title = Title("Destroy the K3s disks")
    #: A destroyed disk cannot be restored.
    on_rollback = OnRollback.IMPOSSIBLE
    timeout = 180.0
    verbs: ClassVar[tuple[str, ...]] = ("delete",)
    node: str

    def ref(self, context: Context) -> Ref:
        machine = context.migration.recorded(f"node/{self.node}")
        node = context.plan.nodes.get(self.node)
        volume = self.volume(machine) if isinstance(machine, NodeInventory) else ""
        return Ref(SYSTEM, "Disk", str(node.vm if node is not None else 0), volume or "none")

    def volume(self, machine: NodeInventory) -> str:
        return machine.volume

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None


# ---- what Talos needs ----


class _ChangeMedium(VmStep):
    """Its undo leaves the drive empty if Proxmox would refuse the earlier medium, so that the K3s disk returns in any case.

    The owner can have deleted an ISO that no VM uses any more, and the drive of the host needs `Sys.Console` (facts/proxmox#cd-drives).
    """

    def undo_to_send(self, undo: Change, observed: Observation, context: Context) -> Change:
        lost = [path for path, value in (undo.after or {}).items() if "media=cdrom" in str(value) and not self._can_insert(value, context)]
        undo = replace(undo, after={**(undo.after or {}), **dict.fromkeys(lost, _EMPTY_DRIVE)})
        emptied = [path for path in undo.before or () if value_at(observed.object, path) == _EMPTY_DRIVE]
        return replace(undo, before={**(undo.before or {}), **dict.fromkeys(emptied, _EMPTY_DRIVE)})

    def _can_insert(self, line: str, context: Context) -> bool:
        volume = line.partition(",")[0]
        proxmox = proxmox_of(context)
        return volume == "none" or (":" in volume and proxmox.has_iso(proxmox.vm(self.vm)["host"], volume))


class InsertIso(_ChangeMedium):
    """Inserts the Talos ISO into the CD drive, or into a new one."""

    kind = "insert-iso"
    title = PREPARES_THE_VM

    def desired(self, observed: Observation, context: Context) -> Fields:
        config = _config(observed, self.vm)
        drive = _cd_drive(config) or free_key(config, "ide")
        order = boot_order(config)
        # Proxmox adds a new drive to the boot order itself.
        boot = {"config.boot": _order([*order, drive])} if order and drive not in order else {}
        return {f"config.{drive}": f"{_settings(context).iso},media=cdrom", **boot}


class EjectIso(_ChangeMedium):
    """Ejects the Talos ISO. With it, an installed Talos would not boot if its disk came second."""

    kind = "eject-iso"

    def desired(self, observed: Observation, context: Context) -> Fields:
        iso = _settings(context).iso
        return {f"config.{drive}": _EMPTY_DRIVE for drive, value in _config(observed, self.vm).items() if iso and value.startswith(f"{iso},")}


class AddCloudInitDrive(VmStep):
    """Adds a cloud-init drive, from which the Talos ISO reads its network. Does nothing if the VM has one."""

    kind = "add-cloudinit-drive"
    title = PREPARES_THE_VM

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {f"drives.{self._drive(_config(observed, self.vm))}.cloudinit": True}

    def sent_only(self, context: Context) -> Fields:
        config = _config(context.get(self.ref(context)), self.vm)
        return {f"config.{self._drive(config)}": f"{_settings(context).storage}:cloudinit"}

    @staticmethod
    def _drive(config: Mapping[str, str]) -> str:
        return next((key for key, drive in drives(config).items() if drive["cloudinit"]), "") or free_key(config, "ide")


class ConfigureForTalos(VmStep):
    """Sets the boot order, the network and the hardware that Talos needs. The disk comes first: while it is empty, the VM boots from the ISO."""

    kind = "configure-for-talos"
    title = PREPARES_THE_VM

    def desired(self, observed: Observation, context: Context) -> Fields:
        config = _config(observed, self.vm)
        disk = next((key for key, drive in drives(config).items() if (drive["serial"] or "").startswith("pm-")), system_disk(config))
        devices = [device for device in (disk, _cd_drive(config)) if device]
        legacy = {"config.bootdisk": None} if "bootdisk" in config else {}  # Proxmox removes it when it gets a boot order
        return {**_hardware(context), "config.boot": _order(devices), **_network(context, config), **legacy}


class CreateVm(VmStep):
    """Creates the VM of a new node, with a disk and the Talos ISO. It is off."""

    kind = "create-vm"
    title = Title("Create the VM", undo="Delete the VM")
    timeout = 600.0
    verbs = ("create", "delete")
    object_kind: ClassVar[str] = "VM"

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"host": _new(context)["host"], "config.name": own_machine(context).name, "config.description": context.key}

    def sent_only(self, context: Context) -> Fields:
        new, settings = _new(context), _settings(context)
        hardware = {
            "config.cores": new["cpu"],
            "config.memory": new["memory"],
            "config.net0": f"virtio,bridge={settings.bridge}" + (f",tag={settings.vlan}" if settings.vlan else ""),
            "config.ostype": "l26",
        }
        devices = {
            "config.scsi0": _new_disk(context),
            "config.ide2": f"{settings.iso},media=cdrom",
            "config.ide0": f"{settings.storage}:cloudinit",
            "config.boot": _order(["scsi0", "ide2"]),
        }
        return {**_hardware(context), **hardware, **devices, **_network(context, {}), "config.onboot": 1}


def prepare_for_talos(vm: int) -> list[Step]:
    """The steps that turn a VM without its K3s disk into one that boots the Talos ISO and can be installed."""
    return [AttachNewDisk(vm), InsertIso(vm), AddCloudInitDrive(vm), ConfigureForTalos(vm)]


# ---- values ----


def _config(observed: Observation, vm: int) -> Mapping[str, str]:
    if observed.object is None:
        raise Blocked(f"Proxmox has no VM {vm}", why="it was deleted, or the token lacks VM.Audit on /vms", hint="migrate lint")
    config: Mapping[str, str] = observed.object["config"]
    return config


def _hardware(context: Context) -> Fields:
    """Talos with the agent does not complete its start without the agent's port. With only the port, Proxmox waits at each shutdown."""
    agent = "1" if has_guest_agent(context.plan) else "0"
    return {"config.agent": agent, "config.balloon": "0", "config.cpu": "host", "config.scsihw": "virtio-scsi-pci"}


def _settings(context: Context) -> MachineSettings:
    """What the plan sets for this machine. Each value is needed here."""
    settings = context.node.machine if context.node is not None else MachineSettings()
    missing = [key for key in ("iso", "storage", "disk", "gateway") if not getattr(settings, key)]
    if missing:
        raise Blocked(
            f"the plan does not say which {missing[0]} the Talos machines get",
            fix=Fix("add to phases/migration.yaml", f"target: {{machines: {{{missing[0]}: …}}}}"),
            hint="migrate lint",
        )
    return settings


def _new(context: Context) -> Mapping[str, Any]:
    node: Node | None = context.node
    if node is None or node.new is None:
        raise Blocked("the plan has no `new:` for this node", hint="migrate lint")
    return node.new


def _new_disk(context: Context) -> str:
    return new_volume(context, _settings(context).disk, f"discard=on,serial={context.key},ssd=1")


def new_volume(context: Context, gib: int, options: str) -> str:
    """The line that creates a volume on the storage of the plan, in a format that can have snapshots."""
    storage = _settings(context).storage
    return f"{storage}:{gib},{'format=qcow2,' if proxmox_of(context).stores_files(storage) else ''}{options}"


class CreatedDisk(NamedTuple):
    storage: str
    gib: int


def outdated_disk(context: Context, node: Node) -> CreatedDisk | None:
    """The disk for Talos that the node's move has asked Proxmox for, if the plan describes another one now."""
    change = context.changes.get(AttachNewDisk(node.vm).name) or context.changes.get(CreateVm(node.vm).name)
    for value in change.sent_only.values() if change is not None else ():
        if found := re.match(r"([^:]+):(\d+),.*serial=", str(value)):
            created = CreatedDisk(found[1], int(found[2]))
            return created if created != (node.machine.storage, node.machine.disk) else None
    return None


def _order(devices: list[str]) -> str | None:
    return f"order={';'.join(devices)}" if devices else None


def _cd_drive(config: Mapping[str, str]) -> str:
    """The key of the CD drive, which is not the cloud-init drive; "" if there is none."""
    return next((key for key, drive in sorted(drives(config).items()) if "media=cdrom" in config[key] and not drive["cloudinit"]), "")


def _network(context: Context, config: Mapping[str, str]) -> Fields:
    """The ISO gets the address on the card that had it on K3s. Files of the operator for cloud-init would win over these settings."""
    machine, settings = own_machine(context), _settings(context)
    card = main_card(machine.hardware, machine.address) if machine.hardware is not None else None
    known = prefixed_address(context, context.node) if context.node is not None else ""
    address = known or f"{machine.address}/{prefix_length(machine.address, settings.gateway)}"
    return {
        f"config.ipconfig{card_number(config, card.mac) if card is not None else 0}": f"ip={address},gw={settings.gateway}",
        **({"config.nameserver": settings.nameserver} if settings.nameserver else {}),
        **({"config.cicustom": None} if "cicustom" in config else {}),
    }


def prefix_length(address: str, gateway: str) -> int:
    """The length of the network's prefix if no machine in it was read: 24, or less if the gateway is outside of that network."""
    return next(length for length in range(24, -1, -1) if ip_address(gateway) in ip_network(f"{address}/{length}", strict=False))
