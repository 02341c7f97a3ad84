"""Which disk the installation of Talos erases (facts/talos#the-right-disk).

The disk is chosen on the old system, and found again by its identity when the machine runs the Talos ISO. Each function raises `Blocked` where
the disk is not certain.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import Node, value_at
from portkey_migrate.core.model.hardware import Disk, Hardware
from portkey_migrate.core.text import shell_line, shell_word
from portkey_migrate.systems.talos.documents import documents_in

_BY_ID = "/dev/disk/by-id/"
#: The expressions of an `UnattendedInstallConfig` that name one disk.
_ONE_DISK = re.compile(r"""disk\.dev_path *== *["'](/dev/\w+)["']|["'](/dev/disk/[^"']+)["'] +in +disk\.symlinks""")


def own_install(node: Node, home: str) -> Mapping[str, Any] | None:
    """The disk of the operator's own configuration, in the form of `machine.install`. None: the node has no such configuration."""
    if not node.config:
        return None
    documents = documents_in(Path(home) / node.config)
    for document in documents:
        if document.get("kind") == "UnattendedInstallConfig":  # any other expression could match each disk
            found = _ONE_DISK.fullmatch(str(value_at(document, "provisioning.diskSelector.match")).strip())
            return {"disk": found[1] or found[2]} if found else {"diskSelector": {}}
    parts = (value_at(document, "machine.install") for document in documents)
    return next((part for part in parts if isinstance(part, Mapping)), {})


def named(disks: Sequence[Disk], node: Node, own: Mapping[str, Any] | None) -> list[Disk]:
    """The disks that the plan's words can mean. Only a `diskSelector` can mean several, because of its keys only `serial` is compared."""
    selector = (own or {}).get("diskSelector")
    if isinstance(selector, Mapping):
        name, found = "that its diskSelector matches", [disk for disk in disks if fnmatchcase(disk.serial, str(selector.get("serial") or "*"))]
    elif name := node.install_disk if own is None else str(own.get("disk") or ""):
        found = [disk for disk in disks if name in (disk.name, *disk.links)]
    elif len(disks) > 1:
        raise Blocked(
            f"{node.name} has {len(disks)} disks, and the plan does not say which one Talos gets: {_listed(disks)}", fix=_advice(disks, node)
        )
    else:
        name, found = "for Talos", [*disks]
    if not found:
        raise Blocked(f"{node.name} has no disk {name}; it has {_listed(disks)}", fix=_advice(disks, node))
    return found


def _named_on_old_system(hardware: Hardware, node: Node, own: Mapping[str, Any] | None) -> list[Disk]:
    is_named = bool(node.install_disk or own)
    return named([disk for disk in hardware.disks if is_named or not disk.is_kept], node, own)


def chosen(hardware: Hardware, node: Node, own: Mapping[str, Any] | None) -> list[Disk]:
    """The disks of the old system that the installation may erase."""
    if used := next((disk for disk in hardware.disks if disk.has_talos), None):
        erase = shell_line(["wipefs", "--all", used.lasting_name])
        raise Blocked(
            f"{used} of {node.name} already has Talos on it, so the Talos ISO would halt",
            fix=Fix(f"save what you need from it, then run on {node.name}", erase),
        )
    found = _named_on_old_system(hardware, node, own)
    if kept := next((disk for disk in found if disk.is_kept), None):
        raise Blocked(f"Talos would erase {kept} of {node.name}, which an app keeps as its data disk", fix=_advice(hardware.disks, node))
    use_link = f"in {node.config}, name the disk only by its link in {_BY_ID} (docs/guides/convert-a-node.md#use-your-own-machine-configuration)"
    if len(found) > 1:
        raise Blocked(f"the diskSelector of {node.name} could match {_listed(found)}", why=use_link)
    for disk in found:
        if value_at(own, "diskSelector.serial") and disk.name.startswith("/dev/sd"):
            raise Blocked(f"Talos can report a different serial, or none, for {disk} of {node.name}", why=use_link)
        if len(hardware.disks) > 1 and not _identity(disk, hardware.disks):
            raise Blocked(
                f"{disk} of {node.name} has no serial, WWID or link in {_BY_ID} of its own, so it could be confused with another disk",
                why="give the disk a serial number, or disconnect the other disks until Talos is installed",
            )
    return found


def has_changed(recorded: Hardware, node: Node, home: str) -> bool:
    """Whether the plan no longer names the disk that was chosen. Another name of the same disk is no change."""
    if not recorded.erased:
        return False
    try:
        return _named_on_old_system(recorded, node, own_install(node, home)) != recorded.erased_disks
    except Blocked:
        return True


def added(before: Sequence[Disk], now: Sequence[Disk]) -> list[Disk]:
    """The disks that were connected after the old system was read. Each is named by its link, because /dev/sdb may have meant another one.

    Two systems can identify one disk differently. So a disk with content is not new if one of its size is missing.
    """
    missing_sizes = {disk.size for disk in before if not _is_among(disk, now)}
    unknown = (disk for disk in now if disk.lasting_name != disk.name and not _is_among(disk, before))
    return [replace(disk, name=disk.lasting_name) for disk in unknown if not (disk.content and disk.size in missing_sizes)]


def has_whole_k3s(old: Hardware, now: Sequence[Disk]) -> bool:
    """Whether no installer has written to a disk of K3s. It would have left that disk empty, or with the partitions of Talos."""
    untouched = [disk for disk in now if disk.content and not disk.has_talos]
    return all(_is_among(disk, untouched) for disk in old.disks if disk.has_k3s)


def refuse_other_disk_in_patches(disks: Sequence[Disk], erased: Sequence[Disk], node: Node, home: str) -> None:
    """The operator's patches have the last word in a configuration, so they could lead Talos to a disk about which nobody was asked."""
    patched: dict[str, Any] = {}
    last_file = ""
    for file in () if node.config else node.machine.patches:
        for document in documents_in(Path(home) / file):
            if values := {key: value for key in ("disk", "diskSelector") if (value := value_at(document, f"machine.install.{key}"))}:
                patched |= values
                last_file = file
    with suppress(Blocked):
        if not patched or named(disks, node, patched) == [*erased]:
            return
    fix = Fix(f"remove `disk` and `diskSelector` from `machine.install` in {last_file}. The plan chooses the disk")
    raise Blocked(f"{last_file} could make Talos erase a disk of {node.name} other than {_listed(erased)}", fix=fix)


def found_again(old: Disk, before: Sequence[Disk], now: Sequence[Disk], node: Node) -> Disk:
    """The disk that Talos reports for a disk of the old system. `before`, `now`: all disks, as each system reports them."""
    identity = _identity(old, before)
    same = [disk for disk in now if identity & _identifiers(disk)]
    if not same and len(before) == len(now) == 1 and not (old.serial and now[0].serial):
        same = [*now]  # the only disk of the machine
    if len(same) != 1 or same[0].size != old.size:
        raise Blocked(
            f"Talos cannot identify {old} of {node.name} with certainty; it finds {_listed(now)}",
            why="connect the disks as they were when K3s ran, and remove any others",
        )
    if same[0].content and not old.content:
        raise Blocked(f"{old} of {node.name} is not empty any more: Talos finds {same[0]}", fix=Fix(to_copy=f"migrate rollback node {node.name}"))
    return same[0]


def new_disk_of_vm(drives: Mapping[str, str], now: Sequence[Disk], node: Node) -> Disk:
    """The disk that `migrate` has added to a VM. `drives`: its key in Proxmox, such as scsi1, and its serial."""
    endings = tuple(f"_{ending}" for key, serial in drives.items() for ending in (f"drive-{key}", serial))
    same = [disk for disk in now if disk.serial in drives.values() or any(link.startswith(_BY_ID) and link.endswith(endings) for link in disk.links)]
    found = same or now
    if len(found) != 1 or found[0].content:
        raise Blocked(
            f"Talos cannot identify the new, empty disk of {node.name} with certainty; it finds {_listed(now)}",
            fix=Fix("compare them with the disks in", f"qm config {shell_word(node.vm)}"),
        )
    return found[0]


def name_in_configuration(disk: Disk, now: Sequence[Disk]) -> str:
    """A link of the disk if it has one of its own: that still leads to it if the machine restarts before the installation."""
    return min((name for name in _identity(disk, now) if name.startswith(_BY_ID)), default=disk.name)


def _identifiers(disk: Disk) -> set[str]:
    """Lsblk prints a WWID as 0x5002538…, and Talos as naa.5002538…."""
    wwid = disk.wwid.strip().lower().removeprefix("0x").removeprefix("naa.").removeprefix("eui.")
    names = {f"serial {disk.serial}" if disk.serial else "", f"wwid {wwid}" if wwid.strip("0") else ""}
    return {*names, *(link for link in disk.links if link.startswith(_BY_ID))} - {""}


def _is_among(disk: Disk, others: Collection[Disk]) -> bool:
    return any(_identifiers(disk) & _identifiers(other) for other in others)


def _identity(disk: Disk, disks: Collection[Disk]) -> set[str]:
    """What tells a disk from the others. A link that is made from a shared serial or WWID leads to any of its disks."""
    own = _identifiers(disk)
    shared = {name for other in disks if other is not disk for name in own & _identifiers(other)}
    values = [name.partition(" ")[2].lower() or name for name in shared]
    return {name for name in own - shared if not (name.startswith(_BY_ID) and any(value in name.lower() for value in values))}


def _listed(disks: Sequence[Disk]) -> str:
    return "; ".join(map(str, disks)) or "none"


def _advice(disks: Sequence[Disk], node: Node) -> Fix:
    """Proposes only a disk that is empty."""
    if node.config:
        return Fix(f"correct the disk for the installation in {node.config}")
    empty = [disk for disk in disks if not disk.content]
    if len(empty) == 1:
        return Fix(f"for the empty disk, add to {node.name} in phases/migration.yaml", f"install-disk: {empty[0].lasting_name}")
    return Fix(f"choose the disk that Talos erases, and add to {node.name} in phases/migration.yaml", f"install-disk: {_BY_ID}NAME")
