"""The configuration of a VM of Proxmox: its values as Proxmox writes them, and the parameters that change them.

See facts/proxmox#new-volumes and facts/proxmox#detached-disks.
"""

import re
from collections.abc import Mapping
from typing import Any, TypedDict

from portkey_migrate.core.errors import UnknownName
from portkey_migrate.core.model import Change, Fields, Observation, split_path

_DRIVE = re.compile(r"(?:ide|sata|scsi|virtio)\d+")
EFI_DISK = "efidisk0"
#: In `sent_only` of an edit that removes a drive which `migrate` has created: its volume, and why that has to stay as an unused disk.
REMOVED_VOLUME, KEPT_BECAUSE = "removed.volume", "removed.kept_because"
#: How Proxmox writes a boolean option of a drive. `discard=on` is none.
_BOOLEANS = {**dict.fromkeys(("on", "yes", "true"), "1"), **dict.fromkeys(("off", "no", "false"), "0")}
#: `STORAGE:GIB` and `STORAGE:cloudinit` create a volume.
_NEW_VOLUME = re.compile(r"[\w.-]+:(?:\d+|cloudinit)(?:,|$)")
_MAC = re.compile(r"(?i)=([0-9a-f]{2}(?::[0-9a-f]{2}){5})")
_UUID = re.compile(r"uuid=([^,]+)")


def _has_volume(key: str) -> bool:
    return key == EFI_DISK or _DRIVE.fullmatch(key) is not None


def shown(raw: Mapping[str, Any]) -> dict[str, str]:
    """The configuration as text, with each drive in one spelling."""
    return {key: as_written(key, str(value).strip()) for key, value in raw.items() if key != "digest"}


def as_written(key: str, value: str) -> str:
    """A value as Proxmox writes it when it gets it, but without the size of a disk. It returns a line that a person has written as it is."""
    if not _has_volume(key):
        return value
    options = options_of(value)
    volume = options.pop("file", "") or options.pop("volume", "") or next((part for part in value.split(",") if "=" not in part), "")
    options.pop("size", None)
    spelled = {name: text if name == "discard" else _BOOLEANS.get(text.lower(), text) for name, text in options.items()}
    return ",".join([volume, *(f"{name}={text}" for name, text in sorted(spelled.items()))])


def options_of(line: str) -> dict[str, str]:
    """The parts `NAME=VALUE` of a line such as `local-lvm:vm-100-disk-0,ssd=1`."""
    return dict(part.split("=", 1) for part in line.split(",") if "=" in part)


def drives(config: Mapping[str, str]) -> dict[str, dict[str, Any]]:
    """What identifies a drive that `migrate` has created: Proxmox chooses the name of a new volume."""
    out: dict[str, dict[str, Any]] = {}
    for key, value in config.items():
        if _DRIVE.fullmatch(key):
            out[key] = {"serial": options_of(value).get("serial"), "cloudinit": True if "cloudinit" in value.partition(",")[0] else None}
        elif key == EFI_DISK:
            out[key] = {"serial": None, "cloudinit": None, "efi": True}
    return out


def disks(raw: Mapping[str, Any]) -> set[str]:
    """The volumes that a snapshot with this configuration covers."""
    return {value.partition(",")[0] for key, value in shown(raw).items() if (_has_volume(key) or key == "tpmstate0") and "media=cdrom" not in value}


def uuid(raw: Mapping[str, Any]) -> str:
    """The UUID that a VM keeps for its whole life. Another VM with the same id has another one."""
    found = _UUID.search(str(raw.get("smbios1", "")))
    return found[1] if found else ""


def boot_order(config: Mapping[str, str]) -> list[str]:
    """The devices from which the VM boots, in order. [] without an explicit order."""
    order = next((one.removeprefix("order=") for one in config.get("boot", "").split(",") if one.startswith("order=")), "")
    return [device for device in order.split(";") if device]


def free_key(config: Mapping[str, str], bus: str) -> str:
    """The first key of a bus that has no drive, for example `scsi0`."""
    return next(f"{bus}{n}" for n in range(len(config) + 1) if f"{bus}{n}" not in config)


def system_disk(config: Mapping[str, str]) -> str:
    """The key of the disk from which the VM boots, for example `scsi0`; "" if there is none."""
    disks = [key for key, value in config.items() if _DRIVE.fullmatch(key) and "media=cdrom" not in value and not value.startswith("none")]
    candidates = [*boot_order(config), config.get("bootdisk", ""), *sorted(disks)]
    return next((key for key in candidates if key in disks), "")


def card_number(config: Mapping[str, str], mac: str) -> int:
    """N of the card `netN` with this MAC address; 0 if there is none."""
    return next((int(key[3:]) for key, value in config.items() if re.fullmatch(r"net\d+", key) and mac in value.lower()), 0)


def macs(raw: Mapping[str, Any]) -> list[str]:
    """The MAC addresses of all network cards."""
    cards = (_MAC.search(value) for key, value in sorted(shown(raw).items()) if re.fullmatch(r"net\d+", key))
    return [card[1].lower() for card in cards if card]


class VmHardware(TypedDict, total=False):
    mac: str  # of the first network card
    disk: str  # the key of the system disk
    volume: str
    firmware: str  # bios | uefi
    efi_volume: str


def hardware(raw: Mapping[str, Any]) -> VmHardware:
    config = shown(raw)
    disk = system_disk(config)
    has_uefi = config.get("bios") == "ovmf"
    return {
        "mac": next(iter(macs(raw)), ""),
        "disk": disk,
        "volume": config[disk].partition(",")[0] if disk else "",
        "firmware": "uefi" if has_uefi else "bios",
        "efi_volume": config.get(EFI_DISK, "").partition(",")[0] if has_uefi else "",
    }


def edit(change: Change, seen: Observation) -> dict[str, Any]:
    """The parameters of an edit. They contain the digest, so that Proxmox refuses it if the configuration was changed since it was read."""
    if change.ref.kind == "Disk":
        return {"delete": str((seen.object or {})["key"]), "digest": seen.version}
    present = (seen.object or {}).get("config")
    kept, deleted, destroyed = {}, [], set()
    for path, value in {**change.sent_only, **(change.after or {})}.items():
        part, key, *_ = split_path(path)
        if part == "config" and value is not None:
            kept[key] = value
        elif part == "config":
            deleted += [key] if present is None or key in present else []
        elif value is None:  # a drive that `migrate` has created: its volume is destroyed with it
            destroyed.add(key)
    if deleted and destroyed:
        raise UnknownName(f"{change.ref}: one edit can either detach disks or destroy them")
    gone = deleted or sorted(destroyed)
    force = {"force": 1} if destroyed and not change.sent_only.get(KEPT_BECAUSE) else {}
    return {**kept, **({"delete": ",".join(gone)} if gone else {}), **force, "digest": seen.version}


def deleted_volumes(values: Mapping[str, Any], seen: Observation) -> list[str]:
    """The volumes of the drives that an edit removes."""
    config = (seen.object or {}).get("config", {})
    return [config[key].partition(",")[0] for key in values["delete"].split(",") if key in config]


def creates_volume(values: Mapping[str, Any]) -> bool:
    return any(_has_volume(key) and _NEW_VOLUME.match(str(value)) for key, value in values.items())


def new_vm(change: Change) -> tuple[str, dict[str, Any]]:
    """The host, and the parameters for a new VM."""
    fields: Fields = {**change.sent_only, **(change.after or {})}
    return str(fields["host"]), {split_path(path)[1]: value for path, value in fields.items() if path.startswith("config.")}


def manual_commands(change: Change) -> list[list[str]]:
    """The same change with `qm`."""
    kind, name, after = change.ref.kind, change.ref.name, change.after
    if kind == "Disk":
        return [["pvesm", "free", name], ["qm", "disk", "rescan", "--vmid", change.ref.namespace]]
    if kind == "VM":
        if after is None:
            return [["qm", "destroy", name, "--purge", "1"], ["qm", "list"]]
        if change.before is None:
            return [["qm", "create", name, *_options(new_vm(change)[1])], ["qm", "config", name]]
        force = ["--forceStop", "1"] if change.sent_only.get("force") else []
        return [["qm", "start" if after["status"] == "running" else "shutdown", name, *force], ["qm", "status", name]]
    values = edit(change, Observation(None))
    return [["qm", "set", name, *_options({key: value for key, value in values.items() if key != "digest"})], ["qm", "config", name]]


def _options(values: Mapping[str, Any]) -> list[str]:
    return [word for key, value in values.items() for word in (f"--{key}", str(value))]
