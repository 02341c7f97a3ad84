"""Which disks Longhorn gets on the machines that `migrate init` plans to convert."""

import posixpath
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any

from portkey_migrate.core import yaml_writer
from portkey_migrate.core.model import Plan, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.text import listed
from portkey_migrate.data.discovery import Mount
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.inspection.nodes.placement import quantity
from portkey_migrate.inspection.storage import longhorn_settings as names
from portkey_migrate.inspection.storage.longhorn import DRIVER
from portkey_migrate.inspection.storage.longhorn_settings import Disk
from portkey_migrate.machines.talos import longhorn_room
from portkey_migrate.planning.k3s.machines import Machine
from portkey_migrate.systems.k3s.hardware import is_needed_by_system
from portkey_migrate.systems.k3s.mounts import Location
from portkey_migrate.systems.talos import longhorn_disks
from portkey_migrate.systems.talos.documents import Document
from portkey_migrate.systems.talos.existing_volumes import FILE_SYSTEMS
from portkey_migrate.systems.talos.longhorn_disks import FOLDER

_GUIDE = "docs/guides/longhorn.md"


class LonghornDisks:
    """A disk beside that of K3s stays as it is, and Talos mounts it. The folders on the disk of K3s become one on the disk of Talos."""

    def __init__(self, k3s: ClusterObjects, machines: Sequence[Machine]) -> None:
        self._k3s = k3s
        has_longhorn = any(found.get("provisioner") == DRIVER for found in k3s.list("StorageClass"))
        self._machines = machines if has_longhorn else ()
        self._layouts = names.layouts_of(k3s) if self._machines else {}

    def folders(self, machine: str) -> list[str]:
        """The folders whose disks have to be read from a machine."""
        return [disk.path for disk in self._layouts[machine].disks] if machine in self._layouts else []

    @cached_property
    def patches(self) -> Mapping[str, Sequence[Document]]:
        """By machine. There are none if each machine gets Longhorn's default disk, and else each machine has one."""
        entries = {machine.name: self._entries(machine) for machine in self._machines}
        if all(found == [{"path": FOLDER, "allowScheduling": True}] and not self._layouts[name].tags for name, found in entries.items()):
            return {}
        patches = {}
        for machine in self._machines:
            uuids = [location.uuid for location in self._kept(machine).values()]
            patches[machine.name] = longhorn_disks.patch(entries[machine.name], self._layouts[machine.name].tags, uuids)
        return patches

    @property
    def settings(self) -> dict[str, str]:
        """The settings with which Longhorn makes these disks."""
        return {names.DATA_PATH: FOLDER, names.LABELLED_NODES: names.as_text(bool(self.patches))} if self._machines else {}

    @property
    def has_kept_disks(self) -> bool:
        return any(map(self._kept, self._machines))

    def file_of(self, machine: str) -> str:
        return f"talos/longhorn-{machine}.yaml" if machine in self.patches else ""

    def files(self) -> Iterator[tuple[str, str]]:
        for machine, documents in self.patches.items():
            comment = f"# The Longhorn disks on {machine}, as on K3s. Talos formats none of them.\n"
            yield self.file_of(machine), comment + "---\n".join(map(yaml_writer.document, documents))

    def doubts(self) -> Iterator[str]:
        lost = [(f"{disk.path} on {machine.name}", self._obstacle(machine, disk)) for machine in self._machines for disk in self._disks(machine)]
        for why in dict.fromkeys(why for _, why in lost if why):
            folders = listed([folder for folder, reason in lost if reason == why])
            yield f"Longhorn uses the Talos system disk instead of {folders}, because {why}. To give it another disk, see {_GUIDE}#disks."
        if kept := [machine.name for machine in self._machines if self._kept(machine)]:
            yield f"Longhorn keeps its disks on {listed(kept)}. The replicas from K3s stay there until you delete them: {_GUIDE}#the-replicas-of-k3s."

    def storage(self, mounts: Sequence[Mount], plan: Plan) -> longhorn_room.Storage:
        """Longhorn on Talos as the plan will describe it. `plan` has the owner's overrides, classes and sizes."""
        if not self._machines:
            return longhorn_room.Storage()
        settings = {**names.settings_of(self._k3s), names.DEGRADED: "true", **longhorn_room.overridden_settings(plan)}
        settings |= self.settings  # these belong to the new patches, so they win over the overrides that `init` wrote for the old ones
        volumes = {name: app.volumes for name, app in plan.apps.items()}
        machines = {one.name: longhorn_room.Machine({"metadata": {}}, self.patches.get(one.name, ()), self._size(one)) for one in self._machines}
        claims = longhorn_room.claims_of_apps(self._k3s, mounts, self._k3s.list("StorageClass"), volumes)
        return replace(longhorn_room.planned_storage(self._k3s, settings, machines), claims=claims)

    def _size(self, machine: Machine) -> float:
        """The size of the disk for Talos. That of a VM is chosen to hold all claims."""
        sizes = [disk.size for disk in machine.facts.hardware.disks if disk.has_k3s]
        node = self._k3s[ObjectKey("Node", "", machine.name)]
        return 0 if machine.vm else max(sizes, default=quantity(value_at(node, "status.capacity.ephemeral-storage")))

    def _disks(self, machine: Machine) -> Sequence[Disk]:
        return self._layouts[machine.name].disks

    def _entries(self, machine: Machine) -> list[dict[str, Any]]:
        """The disks for Longhorn's annotation. It takes a reserve of 0 for the usual share."""
        kept, entries = self._kept(machine), []
        for disk, location in kept.items():
            inside = posixpath.relpath(location.path, location.mount)
            path = posixpath.normpath(f"{longhorn_disks.mount_point(location.uuid)}/{location.root}/{inside}")
            reserved = {} if disk.reserved is None else {"storageReserved": max(disk.reserved, 1)}
            entries.append({"name": disk.name, **_entry(path, [disk]), **reserved})
        others = [disk for disk in self._disks(machine) if disk not in kept]
        return [*entries, *([_entry(FOLDER, others)] if others else [])]

    def _kept(self, machine: Machine) -> dict[Disk, Location]:
        located = {disk: machine.facts.folders[disk.path] for disk in self._disks(machine) if disk.path in machine.facts.folders}
        return {disk: found for disk, found in located.items() if not _is_with_k3s(found, machine) and not self._obstacle(machine, disk)}

    def _obstacle(self, machine: Machine, disk: Disk) -> str:
        """Why Talos does not get what may be a disk of its own; "" if it does, or if the folder is on the disk of K3s."""
        location = machine.facts.folders.get(disk.path)
        if disk.path.startswith("/dev/"):
            return "`migrate` does not move the block devices of Longhorn's V2 data engine"
        if location is None:
            return "" if disk.path == FOLDER else "that disk could not be read over ssh"
        if _is_with_k3s(location, machine):
            return ""
        if location.file_system not in FILE_SYSTEMS or location.device_type not in ("disk", "part"):
            return "Talos mounts only a disk or a partition with ext4 or xfs"
        return "" if location.uuid and not location.clones else "that file system has no UUID of its own"


def _entry(path: str, disks: Sequence[Disk]) -> dict[str, Any]:
    tags = sorted({tag for disk in disks for tag in disk.tags})
    return {"path": path, "allowScheduling": any(disk.is_schedulable for disk in disks), **({"tags": tags} if tags else {})}


def _is_with_k3s(location: Location, machine: Machine) -> bool:
    disks = (disk for disk in machine.facts.hardware.disks if location.mount in disk.mounts)
    return is_needed_by_system(location.mount) or any(disk.has_k3s for disk in disks)
