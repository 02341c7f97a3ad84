"""VMs with their disks, and how their configuration changes.

Reproduces facts/proxmox#detached-disks, facts/simplifications#proxmox-ve, facts/proxmox#boot-order, facts/proxmox#passed-through-devices and
facts/proxmox#protection.
"""

import copy
import hashlib
import json
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from portkey_migrate.lab.machines.k3s import SavedK3s
from portkey_migrate.lab.machines.machine import ISO, Disk, Machine
from portkey_migrate.lab.pve.endpoints import OPTIONS, PveError, param_of

# ---- storages ----
# The storages of the hosts: disks of VMs and ISO images.

GIB = 1 << 30
ISO_SIZE = 320 << 20


@dataclass
class Volume:
    """A disk of a VM."""

    vmid: int
    disk: Disk  # what the machine finds on it; its name is the volume id


@dataclass
class Storage:
    """One storage of one host."""

    name: str
    gib: float
    type: str = "lvmthin"
    isos: list[str] = field(default_factory=list)  # volume ids such as local:iso/talos.iso
    volumes: dict[str, Volume] = field(default_factory=dict)
    used_by_others: float = 0.0  # GiB

    @property
    def free(self) -> float:
        return self.gib - self.used_by_others - sum(one.disk.gib for one in self.volumes.values())

    def can_snapshot(self, volume: str) -> bool:
        """Neither LVM without a thin pool nor a raw file can."""
        return self.type != "lvm" and not volume.endswith(".raw")

    def allocate(self, vmid: int, gib: int, disk_format: str = "raw") -> Volume:
        """Creates an empty disk under the first free name. Raises `PveError` without room."""
        if gib > self.free:
            raise PveError(500, f"not enough free space ({int(self.free * GIB / 1024)} < {gib * GIB // 1024})")
        pattern = "{0}/vm-{0}-disk-{1}.{2}" if self.type in ("dir", "nfs") else "vm-{0}-disk-{1}"
        names = (f"{self.name}:{pattern.format(vmid, n, disk_format)}" for n in range(1000))
        name = next(one for one in names if one not in self.volumes)
        volume = self.volumes[name] = Volume(vmid, Disk(name, gib))
        return volume

    def status(self) -> dict[str, Any]:
        total, free = int(self.gib * GIB), int(self.free * GIB)
        content = "images,rootdir" if self.type == "lvmthin" else "iso,vztmpl,backup"
        state = {"type": self.type, "content": content, "active": 1, "enabled": 1, "shared": 0}
        return {**state, "total": total, "used": total - free, "avail": free}

    def content(self) -> Iterable[dict[str, Any]]:
        for iso in self.isos:
            yield {"volid": iso, "content": "iso", "format": "iso", "size": ISO_SIZE, "ctime": 1767225600}
        for name, volume in sorted(self.volumes.items()):
            yield {"volid": name, "content": "images", "format": "raw", "size": volume.disk.gib * GIB, "vmid": volume.vmid}


# ---- VMs ----
# VMs, and how their configuration changes.

_DRIVE = re.compile(r"(ide|sata|scsi|virtio|efidisk|tpmstate)\d+")
#: Changes of these keys reach a running VM at once. All others wait until it is off.
_APPLIED_AT_ONCE = frozenset({"description", "name", "onboot", "protection", "shares", "startup", "tags", "nameserver", "searchdomain", "sshkeys"})
#: The privilege that each key needs; drives and devices depend on their value.
_PRIVILEGES = {
    "VM.Config.CPU": ("cores", "cpu", "cpulimit", "numa", "smp", "sockets", "vcpus"),
    "VM.Config.Memory": ("balloon", "memory", "shares"),
    "VM.Config.HWType": ("acpi", "hotplug", "kvm", "machine", "rng0", "scsihw", "smbios1", "tablet", "vga", "vmgenid", "watchdog"),
    "VM.Config.Disk": ("boot", "bootdisk"),
    "VM.Config.Cloudinit": ("cicustom", "citype", "ciuser", "nameserver", "searchdomain", "sshkeys"),
}


class Snapshot(NamedTuple):
    name: str
    description: str
    snaptime: int
    parent: str
    vmstate: bool
    state: str = ""  # prepare or delete while a task works on it
    config: Mapping[str, str] = {}  # the VM's configuration at that time
    disks: Mapping[str, Disk] = {}  # the content of its disks at that time
    k3s: SavedK3s | None = None


@dataclass
class Vm:
    vmid: int
    name: str
    node: str
    machine: Machine
    config: dict[str, str] = field(default_factory=dict)
    pending: dict[str, str | None] = field(default_factory=dict)  # changes that wait until the VM is off; None: deleted
    lock: str = ""  # snapshot, snapshot-delete, rollback or backup
    parent: str = ""  # the snapshot that the running state is based on
    snapshots: list[Snapshot] = field(default_factory=list)

    @property
    def status(self) -> str:
        return "running" if self.machine.on else "stopped"

    @property
    def memory(self) -> int:
        """The memory in MiB."""
        return int(self.config.get("memory", "512"))

    @property
    def expected(self) -> dict[str, str]:
        """The configuration with its pending changes, as a GET shows it."""
        return {key: value for key, value in {**self.config, **self.pending}.items() if value is not None}

    @property
    def digest(self) -> str:
        return hashlib.sha1(json.dumps([self.config, self.pending], sort_keys=True).encode(), usedforsecurity=False).hexdigest()

    @property
    def has_agent(self) -> bool:
        """Whether the VM is configured for a guest agent."""
        return bool(re.match(r"(enabled=)?1\b", self.config.get("agent", "")))


def drive_file(value: str) -> str:
    return value.partition(",")[0].removeprefix("file=")


def is_drive(key: str) -> bool:
    return bool(_DRIVE.fullmatch(key))


def is_cdrom(value: str) -> bool:
    return "media=cdrom" in value.split(",")


def boot_order(config: Mapping[str, str]) -> list[str]:
    match = re.match(r"order=([^,]*)", config.get("boot", ""))
    return [key for key in match[1].split(";") if key] if match else []


def check_privileges(keys: Collection[str], values: Mapping[str, str], vmid: int, privileges: Collection[str]) -> None:
    """Raises the first missing privilege. Passed-through devices without a mapping need root."""
    for key in keys:
        value = values.get(key, "")
        if re.fullmatch(r"(usb|hostpci)\d+", key):
            if "mapping=" not in value:
                noun = "real" if key.startswith("usb") else "non-mapped"
                raise PveError(500, f"only root can set '{key}' config for {noun} devices")
            if "Mapping.Use" not in privileges:
                mapping = value.partition("mapping=")[2].partition(",")[0]
                raise PveError(403, f"Permission check failed (/mapping/{'usb' if key.startswith('usb') else 'pci'}/{mapping}, Mapping.Use)")
            needed = "VM.Config.HWType"
        elif is_drive(key) or key.startswith("unused"):
            needed = "VM.Config.CDROM" if is_cdrom(value) else "VM.Config.Disk"
        elif key.startswith("net"):
            needed = "VM.Config.Network"
        elif key.startswith("ipconfig"):
            needed = "VM.Config.Cloudinit"
        else:
            needed = next((privilege for privilege, names in _PRIVILEGES.items() if key in names), "VM.Config.Options")
        if needed not in privileges:
            raise PveError(403, f"Permission check failed (/vms/{vmid}, {needed})")


def update(
    vm: Vm, storages: Mapping[str, Storage], changes: Mapping[str, str], deleted: Collection[str], new_mac: str, *, force: bool = False
) -> None:
    """Changes the configuration in the order of the real program, which works on the keys of a request in a random order.

    `force`: the disks of deleted drives are destroyed. Raises `PveError`; earlier changes of the same request stay then.
    """
    order = boot_order(vm.config)  # as before the request: a new CD-ROM drive replaces a boot order that was changed just before it
    for key in deleted:
        value = vm.expected.get(key)
        if value is None:
            continue  # it only warns: cannot delete 'X' - not set in current configuration!
        _check_removal(vm, key, value, force=force)
        if key in order:
            order.remove(key)
            vm.pending["boot"] = _printed_order(order)
        if key.startswith("unused"):
            _destroy(vm, storages, key, drive_file(value))
        elif key not in vm.config:
            del vm.pending[key]
        else:
            vm.pending[key] = None
    for key, value in changes.items():
        vm.pending[key] = _new_value(vm, storages, key, value, {**vm.expected, **changes}, deleted, new_mac)
        if is_drive(key) and is_cdrom(vm.pending[key] or "") and order and key not in order:
            order.append(key)
            vm.pending["boot"] = _printed_order(order)
    if vm.status == "stopped":
        destroyed = {drive_file(vm.config[key]) for key in deleted if key in vm.config and is_drive(key)} if force else set()
        apply_pending(vm)
        for key in [key for key, value in vm.config.items() if key.startswith("unused") and value in destroyed]:
            _destroy(vm, storages, key, vm.config[key])
    _apply_at_once(vm)
    connect(vm, storages)


def _check_removal(vm: Vm, key: str, value: str, *, force: bool) -> None:
    if vm.config.get("protection") == "1" and (is_drive(key) or key.startswith("unused")):
        raise PveError(500, f"can't remove drive '{key}' - protection mode enabled")
    if force and is_drive(key) and not is_cdrom(value) and any(drive_file(value) in snapshot.disks for snapshot in vm.snapshots):
        why = f"unable to apply pending change {key} : unable to delete '{drive_file(value)}' - volume is still in use (snapshot?)"
        raise PveError(400, "Parameter verification failed.", {key: why})


def _apply_at_once(vm: Vm) -> None:
    """The changes that do not wait until the VM is off."""
    for key in list(vm.pending):
        if key in _APPLIED_AT_ONCE or _is_media_change(vm, key):
            _apply(vm, key, vm.pending.pop(key))


def _new_value(
    vm: Vm, storages: Mapping[str, Storage], key: str, value: str, all_values: Mapping[str, str], deleted: Collection[str], new_mac: str
) -> str:
    if is_drive(key):
        return _drive(vm, storages, value)
    if key.startswith("net"):
        model, _, rest = value.partition(",")
        name, _, mac = model.removeprefix("model=").partition("=")
        return f"{name}={(mac or new_mac).upper()}{',' if rest else ''}{rest}"
    if key == "boot":
        order = boot_order({"boot": value})
        for device in order:
            if device not in all_values or device in deleted:
                raise PveError(500, f"invalid bootorder: device '{device}' does not exist'")
        return _printed_order(order)
    return value


def _drive(vm: Vm, storages: Mapping[str, Storage], value: str) -> str:
    """The drive as it is written into the configuration. `STORAGE:SIZE` creates a disk."""
    file, *options = value.removeprefix("file=").split(",")
    storage_name, _, volume_name = file.partition(":")
    if file == "none":
        return ",".join([file, *sorted(options)])
    storage = storages.get(storage_name)
    if storage is None:
        raise PveError(500, f"storage '{storage_name}' does not exist")
    disk_format = "qcow2" if "format=qcow2" in options else "raw"
    options = [one for one in options if not one.startswith(("size=", "format="))]
    if volume_name == "cloudinit":
        return f"{storage_name}:vm-{vm.vmid}-cloudinit,media=cdrom,size=4M"
    if volume_name.isdigit():
        volume = storage.allocate(vm.vmid, int(volume_name), disk_format)
        file, size = volume.disk.volume, volume.disk.gib
    elif file in storage.volumes:
        size = storage.volumes[file].disk.gib
    elif file in storage.isos or file.endswith("-cloudinit"):
        return ",".join([file, *sorted([*options, f"size={ISO_SIZE >> 10}K" if file in storage.isos else "size=4M"])])
    else:
        raise PveError(500, f"volume '{file}' does not exist")
    return ",".join([file, *sorted([*options, f"size={size}G"])])


def _printed_order(keys: list[str]) -> str:
    return f"order={';'.join(keys)}"


def _is_media_change(vm: Vm, key: str) -> bool:
    """Whether only the medium of an existing CD-ROM drive changes."""
    new = vm.pending.get(key)
    return is_drive(key) and is_cdrom(vm.config.get(key, "")) and new is not None and is_cdrom(new)


def hot_plug(vm: Vm, keys: Iterable[str], fault_of: Callable[[str], str]) -> dict[str, str]:
    """Plugs USB devices into a running Linux guest, or removes them. A line with a fault stays pending (facts/proxmox#usb-devices)."""
    if vm.config.get("ostype") != "l26" or "usb" not in vm.config.get("hotplug", "network,disk,usb").split(","):
        return {}
    if re.search(r"-([0-6]\.\d+|7\.0)\b", vm.config.get("machine", "")):
        return {}
    faults = {key: fault_of(vm.pending[key] or "") for key in keys if key.startswith("usb") and key in vm.pending}
    for key in (key for key, fault in faults.items() if not fault):
        _apply(vm, key, vm.pending.pop(key))
    return {key: fault for key, fault in faults.items() if fault}


def apply_pending(vm: Vm) -> None:
    """Applies the changes that waited for the VM to be off."""
    for key, value in sorted(vm.pending.items(), key=lambda one: (one[1] is not None, one[0])):
        _apply(vm, key, value)
    vm.pending.clear()


def _apply(vm: Vm, key: str, value: str | None) -> None:
    old = vm.config.pop(key, None)
    if value is not None:
        vm.config[key] = value
        if is_drive(key):
            for unused in [one for one in vm.config if one.startswith("unused") and vm.config[one] == drive_file(value)]:
                del vm.config[unused]
    if old is not None and is_drive(key) and not is_cdrom(old) and drive_file(old) not in {drive_file(one) for one in vm.config.values()}:
        free = next(name for n in range(256) if (name := f"unused{n}") not in vm.config)
        vm.config[free] = drive_file(old)


def _destroy(vm: Vm, storages: Mapping[str, Storage], key: str, file: str) -> None:
    """Deletes the disk of an `unusedN`."""
    users = [vm.config, *(one.config for one in vm.snapshots)]
    if any(is_drive(name) and drive_file(value) == file for config in users for name, value in config.items()):
        raise PveError(500, f"unable to delete '{file}' - volume is still in use (snapshot?)")
    storages[file.partition(":")[0]].volumes.pop(file, None)
    vm.config.pop(key, None)


# ---- the machine behind a VM ----


def connect(vm: Vm, storages: Mapping[str, Storage]) -> None:
    """Gives the machine the hardware that the configuration describes. A running machine notices only a changed CD-ROM."""
    config, machine = vm.config, vm.machine
    machine.boots = [device for key in boot_order(config) if is_drive(key) and (device := _bootable(storages, config[key])) is not None]
    if machine.on:
        return
    machine.slots = {drive_file(value): key for key, value in config.items() if is_drive(key) and not is_cdrom(value) and key != "efidisk0"}
    machine.disks = {file: storages[file.partition(":")[0]].volumes[file].disk for file in machine.slots}
    mac = re.search(r"=([0-9A-Fa-f:]{17})", config.get("net0", ""))
    machine.mac = mac[1].lower() if mac else ""
    machine.cpu, machine.memory = int(config.get("cores", "1")), vm.memory
    devices = (value.partition(",")[0] for key, value in config.items() if re.fullmatch(r"(usb|hostpci)\d+", key))
    machine.devices = tuple(sorted(re.sub(r"^(host|mapping)=", "", one) for one in devices))
    has_cloud_init = any(drive_file(value).endswith("-cloudinit") for value in config.values())
    machine.cloud_init = {key: value for key, value in config.items() if re.match("ipconfig|nameserver", key)} if has_cloud_init else {}


def _bootable(storages: Mapping[str, Storage], value: str) -> str | None:
    file = drive_file(value)
    if is_cdrom(value):
        storage = storages.get(file.partition(":")[0])
        return ISO if storage is not None and file in storage.isos else None
    return file if ":" in file else None


def copied_disks(vm: Vm, storages: Mapping[str, Storage]) -> dict[str, Disk]:
    """The disks as a snapshot keeps them."""
    files = {drive_file(value) for key, value in vm.config.items() if is_drive(key) and not is_cdrom(value)}
    return {file: copy.deepcopy(storages[file.partition(":")[0]].volumes[file].disk) for file in sorted(files)}


def roll_back(vm: Vm, storages: Mapping[str, Storage], snapshot: Snapshot) -> None:
    """Gives the VM its old configuration and the old content of its disks. A disk that the snapshot does not have becomes an unused one."""
    own = [drive_file(value) for key, value in vm.config.items() if key.startswith("unused") or (is_drive(key) and not is_cdrom(value))]
    vm.config, vm.pending = {key: value for key, value in snapshot.config.items() if not key.startswith("unused")}, {}
    vm.config |= {f"unused{n}": file for n, file in enumerate(file for file in own if file not in snapshot.disks)}
    for file, disk in snapshot.disks.items():
        volume = storages[file.partition(":")[0]].volumes[file]
        volume.disk.system, volume.disk.content = disk.system, copy.deepcopy(disk.content)
    connect(vm, storages)


def typed(config: Mapping[str, str]) -> Iterator[tuple[str, Any]]:
    """The values as JSON shows them: numbers for options that are numbers."""
    for key, value in config.items():
        param = param_of(OPTIONS, key)
        yield key, int(value) if param is not None and param.type in ("boolean", "integer") else value
