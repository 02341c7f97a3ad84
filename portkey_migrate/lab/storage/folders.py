"""Volumes that are folders on the disk of one node: `local` and `hostPath`.

Their content and writers are kept together with those of the folders on the NFS server (`nfs.py`). This part adds what is different: such a folder
belongs to one claim of one cluster, is created and deleted with its volume, and reaches the other cluster only as a copy.

Reproduces facts/k3s#local-volumes and facts/simplifications#volumes.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, cast

from portkey_migrate.lab.storage.ceph import WritePeriod
from portkey_migrate.lab.storage.nfs import Folder, nfs

if TYPE_CHECKING:
    from portkey_migrate.lab.storage.records import Records
    from portkey_migrate.lab.world import Simulation

Object = dict[str, Any]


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
    scan_seconds: float = 0.0  # that each pass of a copy takes in addition

    def create(self, world: Simulation, name: str, item: str) -> None:
        self.items[name] = item
        nfs(world).folders.setdefault(name, Folder(name, (), world.now))  # a Pod can have used it without a volume

    def remove(self, world: Simulation, name: str) -> None:
        """Deletes a folder with its content, also while a process uses it."""
        item = self.items.pop(name, None)
        if item is not None:
            folder = nfs(world).folders.pop(name)
            ended = [WritePeriod(one.start, min(one.end, world.now), one.at) for one in folder.write_periods]
            self.deleted.setdefault(item, []).extend(ended)

    def mount(self, world: Simulation, volume: Object) -> bool:
        """A node mounts the volume. Returns False if the folder of a `local` volume is missing. That of a `hostPath` is created."""
        name, claim = place(volume), volume["spec"].get("claimRef") or {}
        if name not in self.items:
            if "local" in volume["spec"]:
                return False
            self.create(world, name, f"{claim.get('namespace', '')}/{claim.get('name', '')}")
        return True


def folders(world: Simulation) -> Folders:
    return cast("Folders", world.parts["folders"])


def place(volume: Object | None) -> str:
    """NODE:PATH of a PersistentVolume; "" if it is no folder on a node's disk."""
    spec = (volume or {}).get("spec", {})
    if "local" not in spec and "hostPath" not in spec:
        return ""
    terms = spec.get("nodeAffinity", {}).get("required", {}).get("nodeSelectorTerms", ())
    nodes = [value for term in terms for one in term.get("matchExpressions", ()) for value in one["values"]]
    return f"{next(iter(nodes), '')}:{(spec.get('local') or spec['hostPath'])['path']}"
