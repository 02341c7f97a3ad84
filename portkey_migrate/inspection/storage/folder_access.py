"""Finds the claims and mounts of K3s that lead to the same files: by `hostPath`, by a `local` or `hostPath` volume, or by a share.

Only paths are compared. The objects do not show a symbolic link, a bind mount, or the folder behind an SMB share or behind the root of NFSv4.
"""

import posixpath
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from portkey_migrate.core.cluster.programs import programs_of
from portkey_migrate.core.cluster.workloads import containers_of
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.relocation import FOLDER_CLAIM
from portkey_migrate.inspection.assignment.objects import Lister, Object
from portkey_migrate.inspection.nodes.machine_data import CLAIMS, HOST_PATHS, NFS, MachineData, PodOwner, data_folders
from portkey_migrate.inspection.storage.nfs import can_write, is_provisioner, is_smb, server_of, share_of
from portkey_migrate.systems.kube.volume_place import path_of

#: The label of the volume with which the provisioner of NFS subfolders mounts the folder that contains all others.
_ROOT_OF_PROVISIONER = "metadata.labels.nfs-subdir-external-provisioner"
_NFS_PORT = 2049


class Place(NamedTuple):
    """A folder, by one of its addresses."""

    host: str  # a machine of K3s, or a file server as "nfs NAME" or "smb NAME"
    path: tuple[str, ...]

    @classmethod
    def of(cls, host: str, path: str) -> Place:
        return cls(host, tuple(filter(None, posixpath.normpath(f"/{path}").split("/"))))

    def upwards(self) -> list[Place]:
        """This folder, and each one above it."""
        return [Place(self.host, self.path[:length]) for length in range(len(self.path), -1, -1)]


class Access(NamedTuple):
    """A claim, or a folder that one workload mounts without a claim."""

    key: str  # claims | host-paths | nfs, as in `leave-behind`
    name: str  # namespace/claim, /folder or server:/folder
    namespace: str
    places: frozenset[Place]  # several if its machine is not known, or if a machine exports it
    users: tuple[str, ...] = ()  # "KIND namespace/name" of each workload or single Pod
    writes: bool = False  # a user that is not stopped can write
    volume: str = ""  # the PersistentVolume of a claim
    share: str = ""
    servers: frozenset[str] = frozenset()  # the workloads of K3s that export its share

    @property
    def what(self) -> str:
        """For the operator."""
        return f"PVC {self.name}" if self.key == CLAIMS else f"{self.name} of {self.users[0]}"

    def contains(self, other: Access) -> bool:
        return any(not self.places.isdisjoint(place.upwards()) for place in other.places)


class _User(NamedTuple):
    owner: PodOwner
    writes: bool


class FolderAccesses:
    """The accesses to the folders of one K3s cluster. It lists objects only when an answer needs them."""

    def __init__(self, cluster: Lister, machine_data: MachineData | None = None) -> None:
        self._cluster, self._machine_data = cluster, machine_data or MachineData(cluster)

    def of_volume(self, volume: Object) -> Access:
        """The access by the claim of a PersistentVolume. It has no places unless that is a folder."""
        namespace, claim = (str(value_at(volume, f"spec.claimRef.{key}")) for key in ("namespace", "name"))
        access = Access(CLAIMS, f"{namespace}/{claim}", namespace, frozenset(), volume=str(value_at(volume, "metadata.name")))
        if not share_of(volume) and not path_of(volume):
            return access
        users = self._users_of(namespace, claim)
        access = access._replace(users=tuple(user.owner.what for user in users), writes=any(user.writes and user.owner.is_on for user in users))
        return self._on_share(access, volume) if share_of(volume) else access._replace(places=self._local_places(volume, users))

    def beside(self, access: Access) -> list[Access]:
        """The other accesses to its folder, to a folder above it and to those in it. A file server is no other user of what it exports."""
        found: dict[Access, None] = {}
        for place in access.places:
            found |= dict.fromkeys(self._at_or_below.get(place, ()))
            for above in place.upwards():
                found |= dict.fromkeys(self._at.get(above, ()))
        others = (other for other in found if other != access and not (access.volume and other.volume == access.volume))
        return sorted((other for other in others if not _serves(access, other) and not _serves(other, access)), key=lambda other: other.what)

    def on_host(self, host: str) -> list[tuple[Place, Access]]:
        """Each access to a folder of one machine or file server, with that folder."""
        return [(place, access) for place, accesses in self._at.items() if place.host == host for access in accesses]

    def of_jobs_into_volumes(self) -> list[Access]:
        """The `hostPath` mounts with which CronJobs reach the volume of a workload, inside it or above it."""
        mounts = (access for owner in self._owners if owner.what.startswith("CronJob ") for access in self._of_owner(owner))
        return [mount for mount in mounts if mount.key == HOST_PATHS and any(other.key == CLAIMS and other.users for other in self.beside(mount))]

    def is_outside(self, access: Access) -> bool:
        """Whether it is on a share that outlasts K3s."""
        return bool(access.share) and not self._machine_data.nfs_machines(access.share)

    # ---- all accesses ----

    @cached_property
    def _at(self) -> Mapping[Place, Sequence[Access]]:
        volumes = (volume for volume in self._volumes.values() if not value_at(volume, _ROOT_OF_PROVISIONER))
        accesses = list(map(self.of_volume, volumes))
        for owner in self._owners:
            accesses += self._of_owner(owner)
        return grouped((place, access) for access in accesses for place in access.places)

    @cached_property
    def _at_or_below(self) -> Mapping[Place, Sequence[Access]]:
        pairs: list[tuple[Place, Access]] = []
        for place, accesses in self._at.items():
            pairs += ((above, access) for above in place.upwards() for access in accesses)
        return grouped(pairs)

    @cached_property
    def _volumes(self) -> Mapping[tuple[str, str], Object]:
        """The bound PersistentVolumes, by the namespace and the name of their claims. No app uses those through which a relocation copies."""
        bound = (volume for volume in self._cluster.list("source", "PersistentVolume") if value_at(volume, "status.phase") == "Bound")
        of_apps = (volume for volume in bound if not str(value_at(volume, "spec.claimRef.name")).startswith(FOLDER_CLAIM))
        return {(value_at(volume, "spec.claimRef.namespace"), value_at(volume, "spec.claimRef.name")): volume for volume in of_apps}

    @cached_property
    def _owners(self) -> list[PodOwner]:
        return [owner for owner in self._machine_data.owners if not owner.is_transient and not is_provisioner(owner.spec)]

    def _of_owner(self, owner: PodOwner) -> Iterator[Access]:
        accesses = list(host_path_accesses(owner.what, owner.namespace, owner.spec, self._machines_of(owner)))
        for volume in filter(share_of, owner.spec.get("volumes") or ()):
            access = Access(NFS, share_of(volume), owner.namespace, frozenset(), (owner.what,), can_write(owner.spec, volume))
            accesses.append(self._on_share(access, volume))
        return (access._replace(writes=access.writes and owner.is_on) for access in accesses)

    # ---- who mounts a claim, and on which machine ----

    @cached_property
    def _users(self) -> Mapping[tuple[str, str], Sequence[_User]]:
        """By namespace and claim. The claims of a StatefulSet have `*` in place of their ordinal."""
        pairs = []
        for owner in self._owners:
            claims = [(value_at(volume, "persistentVolumeClaim.claimName"), volume) for volume in owner.spec.get("volumes") or ()]
            claims += [(f"{template}-{owner.what.rpartition('/')[2]}-*", {"name": template}) for template in owner.claim_templates]
            pairs += [((owner.namespace, claim), _User(owner, can_write(owner.spec, volume))) for claim, volume in claims if claim]
        return grouped(pairs)

    def _users_of(self, namespace: str, claim: str) -> list[_User]:
        names = dict.fromkeys((claim, re.sub(r"-\d+$", "-*", claim)))
        return [user for name in names for user in self._users.get((namespace, name), ())]

    def _machines_of(self, owner: PodOwner) -> frozenset[str]:
        """A local claim ties Pods to its machine. A stopped workload that could start anywhere, such as one that has moved, is on none."""
        machines = owner.machines
        for volume in owner.spec.get("volumes") or ():
            bound = self._volumes.get((owner.namespace, value_at(volume, "persistentVolumeClaim.claimName")))
            if bound is not None and path_of(bound):
                machines = machines & self._machine_data.allowed_machines(bound) or machines
        return machines if owner.is_on or len(machines) == 1 else frozenset()

    def _local_places(self, volume: Object, users: Sequence[_User]) -> frozenset[Place]:
        """A `hostPath` volume needs no node affinity, and is then a folder of the machine that runs its Pod."""
        machines = self._machine_data.allowed_machines(volume)
        if len(machines) > 1 and users:
            machines &= frozenset().union(*(self._machines_of(user.owner) for user in users))
        return places_on(machines, path_of(volume))

    # ---- shares ----

    def _on_share(self, access: Access, volume: Object) -> Access:
        """The names and addresses of one machine or Service are one server."""
        share = share_of(volume)
        protocol, path = "smb" if is_smb(volume) else "nfs", share.partition(":/")[2]
        if servers := self._machine_data.owners_behind(share):
            places = {Place.of(f"{protocol} {server.what}", path) for server in servers}
            for server in servers if protocol == "nfs" else ():
                places.update(self._exported_by(server, path))
        else:
            machines = self._machine_data.nfs_machines(share)
            places = {Place.of(f"{protocol} {name}", path) for name in machines or [server_of(share)]}
            if protocol == "nfs" and path.strip("/"):  # `/` is the root of the exports, and hardly ever that of the machine
                places |= places_on(machines, path)
            servers = self._nfs_servers if machines else []
        return access._replace(places=frozenset(places), share=share, servers=frozenset(server.what for server in servers))

    @cached_property
    def _nfs_servers(self) -> list[PodOwner]:
        """The workloads that can answer at the address of a machine."""
        return [owner for owner in self._owners if _is_nfs_server(owner.spec)]

    def _exported_by(self, server: PodOwner, path: str) -> Iterator[Place]:
        """The path of such a share is one in the server's container. If it lies in no mount, the only one is the root of the exports."""
        wanted = Place.of("", path)
        folders = dict(self._folders_in_containers(server))
        mount = next((above for above in wanted.upwards() if above in folders), None)
        if mount is not None:
            yield from (Place(place.host, place.path + wanted.path[len(mount.path) :]) for place in folders[mount])
        elif len(folders) == 1:
            yield from (Place(place.host, place.path + wanted.path) for place in next(iter(folders.values())))

    def _folders_in_containers(self, owner: PodOwner) -> Iterator[tuple[Place, frozenset[Place]]]:
        """Where the containers of a workload have folders of a machine, each with that folder."""
        paths = {}
        for volume in owner.spec.get("volumes") or ():
            bound = self._volumes.get((owner.namespace, value_at(volume, "persistentVolumeClaim.claimName")))
            paths[volume["name"]] = path_of(bound or {}) or "".join(data_folders({"volumes": [volume]}))
        for container in containers_of(owner.spec):
            for mount in container.get("volumeMounts") or ():
                if path := paths.get(mount["name"]):
                    yield Place.of("", mount["mountPath"]), places_on(self._machines_of(owner), f"{path}/{mount.get('subPath') or ''}")


def host_path_accesses(user: str, namespace: str, pods: Object, machines: Collection[str]) -> Iterator[Access]:
    """Those of Pods with this spec on these machines."""
    for folder in data_folders(pods):
        volumes = (volume for volume in pods["volumes"] if str(value_at(volume, "hostPath.path")).rstrip("/") == folder)
        writes = any(can_write(pods, volume) for volume in volumes)
        yield Access(HOST_PATHS, folder, namespace, places_on(machines, folder), (user,), writes)


def places_on(machines: Iterable[str], folder: str) -> frozenset[Place]:
    return frozenset(Place.of(machine, folder) for machine in machines)


def _serves(access: Access, other: Access) -> bool:
    return bool(access.users) and other.servers.issuperset(access.users) and not access.share


def _is_nfs_server(pods: Object) -> bool:
    ports = (port for container in containers_of(pods) for port in container.get("ports") or ())
    return any(port.get("containerPort") == _NFS_PORT for port in ports) or any("nfs-server" in one.short_image for one in programs_of(pods))
