"""Volumes that are folders: on the NFS server, or on the disk of a node.

Reproduces facts/kubernetes#nfs-volumes, facts/simplifications#volumes and facts/k3s#local-volumes.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.storage.ceph import INITIAL_RECORDS, NodeKey, WritePeriod
from portkey_migrate.lab.storage.records import Records, union

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


# ---- NFS ----
# The folders on the NFS server, which both clusters can mount at any time. The server refuses nobody.
# For the verdict, a folder records which writes it contains, and when the Pods of each cluster could write to it.


@dataclass
class Folder:
    """One exported folder with everything below it."""

    name: str  # SERVER:PATH
    base: Records = INITIAL_RECORDS
    since: float = 0.0  # writes after this time are not in `base` yet
    writers: dict[str, tuple[NodeKey, float]] = field(default_factory=dict)  # uid of a Pod → its node, and since when it can write; -1: frozen
    ended: list[WritePeriod] = field(default_factory=list)

    @property
    def write_periods(self) -> list[WritePeriod]:
        return self.ended + [WritePeriod(start, math.inf, at) for at, start in self.writers.values() if start >= 0]


class Nfs:
    """The part `nfs` of the simulation."""

    def __init__(self) -> None:
        self.folders: dict[str, Folder] = {}

    def content(self, world: Simulation, name: str) -> Records:

        folder = self.folders[name]
        return union(folder.base, world.environment.users.records_in(name, folder.since, world.now))

    def restart_records(self, world: Simulation) -> None:
        """Moves the writes so far into each folder's `base`, and starts new counts."""
        for folder in self.folders.values():
            folder.base, folder.since = self.content(world, folder.name), world.now
            folder.ended.clear()
            folder.writers = {uid: (at, world.now if start >= 0 else start) for uid, (at, start) in folder.writers.items()}

    def open(self, world: Simulation, at: NodeKey, pod: Any, names: Iterator[str]) -> None:
        """The processes of a Pod run, with these folders mounted for writing."""
        for name in names:
            self.folders.setdefault(name, Folder(name, since=world.now)).writers.setdefault(pod["metadata"]["uid"], (at, world.now))

    def is_open(self, uid: str) -> bool:
        return any(uid in folder.writers for folder in self.folders.values())

    def close(self, world: Simulation, uid: str) -> None:
        """The processes of a Pod have ended."""
        for folder in self.folders.values():
            if uid in folder.writers:
                at, start = folder.writers.pop(uid)
                self._end(world, folder, at, start)

    def freeze(self, world: Simulation, node: NodeKey) -> None:
        for folder in self.folders.values():
            for uid, (at, start) in folder.writers.items():
                if at == node:
                    self._end(world, folder, at, start)
                    folder.writers[uid] = (at, -1.0)

    def thaw(self, world: Simulation, node: NodeKey) -> None:
        """The Pods continue to write."""
        for folder in self.folders.values():
            folder.writers = {uid: (at, world.now if at == node and start < 0 else start) for uid, (at, start) in folder.writers.items()}

    def end_node(self, world: Simulation, node: NodeKey) -> None:
        """All processes of a node have ended."""
        for uid in {uid for folder in self.folders.values() for uid, (at, _) in folder.writers.items() if at == node}:
            self.close(world, uid)

    @staticmethod
    def _end(world: Simulation, folder: Folder, at: NodeKey, start: float) -> None:
        if 0 <= start < world.now:
            folder.ended.append(WritePeriod(start, world.now, at))


# ---- disks of nodes ----
# Volumes that are folders on the disk of one node: `local` and `hostPath`.
# Their content and writers are kept together with those of the folders on the NFS server. This part adds what is different: such a folder
# belongs to one claim of one cluster, is created and deleted with its volume, and reaches the other cluster only as a copy.


@dataclass
class Folders:
    """The part `folders` of the simulation."""

    items: dict[str, str] = field(default_factory=dict)  # NODE:PATH → its claim, NAMESPACE/NAME
    deleted: dict[str, list[WritePeriod]] = field(default_factory=dict)  # claim → the times in which Pods could write to folders that are gone
    #: Folder or image → when a copy wrote into it.
    copy_periods: dict[str, list[WritePeriod]] = field(default_factory=dict)
    unfinished: dict[str, float] = field(default_factory=dict)  # folder or image with an unfinished copy → how much of it has arrived
    compared: set[str] = field(default_factory=set)  # those of them that hold the checksums of an earlier pass
    before_copy: dict[str, Records] = field(default_factory=dict)  # what they contained before, if the copy keeps it
    keeping: dict[str, set[str]] = field(default_factory=dict)  # and in which volumes it does
    apps_replace_files: bool = False  # so that a copy which has ended leaves kept files
    with_kept_files: set[str] = field(default_factory=set)
    scan_seconds: float = 0.0  # that each pass of a copy takes in addition

    def create(self, world: Simulation, name: str, item: str) -> None:
        self.items[name] = item
        world.nfs.folders.setdefault(name, Folder(name, (), world.now))  # a Pod can have used it without a volume

    def remove(self, world: Simulation, name: str) -> None:
        """Deletes a folder with its content, also while a process uses it."""
        item = self.items.pop(name, None)
        if item is not None:
            folder = world.nfs.folders.pop(name)
            ended = [WritePeriod(one.start, min(one.end, world.now), one.at) for one in folder.write_periods]
            self.deleted.setdefault(item, []).extend(ended)

    def mount(self, world: Simulation, volume: Object) -> bool:
        """A node mounts the volume. Returns False if the folder of a `local` volume is missing. That of a `hostPath` is created."""
        name, claim = place(volume), volume["spec"].get("claimRef") or {}
        item = f"{claim.get('namespace', '')}/{claim.get('name', '')}"
        if name not in self.items:
            if "local" in volume["spec"]:
                return False
            self.create(world, name, item)
        elif not claim.get("name", "").startswith("pm-"):  # a folder that was filled through a claim of `migrate` now belongs to the app's
            self.items[name] = item
        return True


def place(volume: Object | None) -> str:
    """NODE:PATH of a PersistentVolume; "" if it is no folder on a node's disk."""
    spec = (volume or {}).get("spec", {})
    if "local" not in spec and "hostPath" not in spec:
        return ""
    terms = spec.get("nodeAffinity", {}).get("required", {}).get("nodeSelectorTerms", ())
    nodes = [value for term in terms for one in term.get("matchExpressions", ()) for value in one["values"]]
    return f"{next(iter(nodes), '')}:{(spec.get('local') or spec['hostPath'])['path']}"
