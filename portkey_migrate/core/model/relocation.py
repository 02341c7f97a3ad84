"""The data types of a relocation: the task that takes the local volumes of an app to another machine of the same cluster."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from portkey_migrate.core.model.changes import ObjectKey, Ref, Side

#: The method of a task with the key `volumes`.
RELOCATE = "relocate-volumes"
#: How the names of the claims begin through which a relocation reaches the old and the new folder of a volume.
FOLDER_CLAIM = "pm-folder-of-"


@dataclass(frozen=True)
class Destination:
    """The key `volumes` of a task."""

    app: str
    side: Side
    machine: str
    claims: tuple[str, ...] = ()  # each as NAMESPACE/NAME; (): all local volumes of the app


@dataclass(frozen=True)
class LocalVolume:
    """A claim whose data is a folder on one machine."""

    namespace: str
    claim: str
    machine: str
    name: str  # of its PersistentVolume
    manifest: Mapping[str, Any]  # of the same: its labels, annotations and `spec`
    home: str = ""  # of a rollback: the machine to which it returns
    old_files: Mapping[str, Any] | None = None  # of a rollback without a copy: the same for the directory that it gets there

    @property
    def label(self) -> str:
        return f"{self.namespace}/{self.claim}"


@dataclass(frozen=True)
class BackupCache:
    """The cache of a ReplicationSource of VolSync. Its mover mounts that cache together with the claim that it backs up."""

    namespace: str
    source: str  # the name of the ReplicationSource
    claim: str


@dataclass(frozen=True)
class Page:
    """An address at which users reach the app by HTTP."""

    address: str
    port: int
    host: str
    path: str

    def __str__(self) -> str:
        return f"{self.host}{self.path}"


@dataclass(frozen=True)
class Relocation:
    """The inventory of a relocation. A rollback is a relocation too, and has its own."""

    destination: Destination
    own_name: str  # ends the names of the objects that it creates
    volumes: tuple[LocalVolume, ...] = ()  # those that are not on the destination yet
    workloads: tuple[str, ...] = ()  # "KIND/namespace/name" of those that mount one of them, and that run all the time
    pages: tuple[Page, ...] = ()
    turn: int = 0  # counts the relocations of its task, also those that lead back
    backup_caches: tuple[BackupCache, ...] = ()
    serves_dns: bool = False

    @property
    def is_rollback(self) -> bool:
        return any(volume.home for volume in self.volumes)

    @property
    def copied(self) -> tuple[LocalVolume, ...]:
        return tuple(volume for volume in self.volumes if volume.old_files is None)

    @property
    def side(self) -> Side:
        return self.destination.side

    @property
    def namespaces(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(volume.namespace for volume in self.volumes))

    @property
    def origins(self) -> tuple[str, ...]:
        """The machines that had the volumes."""
        return tuple(sorted({volume.machine for volume in self.volumes}))

    @property
    def machines(self) -> tuple[str, ...]:
        """The machines that get the volumes. Only a rollback can have several."""
        return tuple(sorted({*map(self.machine_for, self.volumes)}))

    def machine_for(self, volume: LocalVolume) -> str:
        return volume.home or self.destination.machine

    def machine_with(self, namespace: str, claims: Collection[str]) -> str:
        """The machine to which a Pod with these claims goes; "" if it has none of the volumes."""
        mounted = (volume for volume in self.volumes if volume.namespace == namespace and volume.claim in claims)
        return next(map(self.machine_for, mounted), "")

    @property
    def workload_refs(self) -> list[Ref]:
        return [ObjectKey.parse(name).ref(self.side) for name in self.workloads]

    def claims_in(self, namespace: str) -> tuple[str, ...]:
        return tuple(volume.claim for volume in self.volumes if volume.namespace == namespace)

    def volume(self, namespace: str, claim: str) -> LocalVolume:
        return next(volume for volume in self.volumes if (volume.namespace, volume.claim) == (namespace, claim))
