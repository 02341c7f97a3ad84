"""Decides from the objects of K3s how each volume reaches Talos. `migrate init`, `migrate inventory` and a move all ask here.

A method gives the default for the volumes of an app, and the plan can correct each one. `copy` copies all but shares. The other methods copy
nothing, and discovery refuses them for a volume that Talos cannot use.
"""

from functools import cached_property

from portkey_migrate.core.cluster.names import CEPH_RBD, LOCAL_PATH
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.known_products import of_driver
from portkey_migrate.core.model.ways import COPY, REBIND, REMOUNT
from portkey_migrate.inspection.assignment.objects import Lister, Object
from portkey_migrate.inspection.nodes.machine_data import Data, MachineData
from portkey_migrate.inspection.storage.folder_access import FolderAccesses
from portkey_migrate.inspection.storage.nfs import is_smb, share_of
from portkey_migrate.systems.kube.volume_place import path_of

NFS, SMB, CEPHFS, LONGHORN, HOST_PATH = "nfs", "smb", "cephfs", "longhorn", "host-path"


def storage_of(volume: Object) -> str:
    """The storage of a PersistentVolume, as a word for people; the name of its driver if that is not a known one."""
    if share_of(volume):
        return SMB if is_smb(volume) else NFS
    if path_of(volume):
        return LOCAL_PATH
    _, storage = of_driver(str(value_at(volume, "spec.csi.driver") or "other"))
    return storage


def rbd_image_of(volume: Object) -> tuple[str, str]:
    """The pool and the image of a PersistentVolume. Both are empty if it does not name an RBD image."""
    pool, image = (value_at(volume, f"spec.csi.volumeAttributes.{key}") for key in ("pool", "imageName"))
    return (str(pool), str(image)) if storage_of(volume) == CEPH_RBD and pool and image else ("", "")


def way_without_copy(volume: Object) -> str:
    """How another cluster can use the data of a PersistentVolume where it is; "" if it cannot."""
    if share_of(volume):
        return REMOUNT
    return REBIND if storage_of(volume) == CEPHFS or all(rbd_image_of(volume)) else ""


class Ways:
    """The ways of the PersistentVolumes of one K3s cluster. It lists objects only when an answer needs them, and each kind once."""

    def __init__(self, cluster: Lister) -> None:
        self._machine_data = MachineData(cluster)
        self.accesses = FolderAccesses(cluster, self._machine_data)

    def planned(self, volume: Object, *, copies: bool, stated: str = "") -> str:
        """The way in a move. `copies`: the app's method is `copy`. `stated`: the way that the plan names for this volume."""
        if stated:
            return stated
        if not copies:
            return way_without_copy(volume) or COPY
        return REMOUNT if share_of(volume) and not self.ends_with_k3s(volume) else COPY

    def best(self, volume: Object) -> str:
        """The way that `migrate init` proposes: no copy, unless the data would be lost without one."""
        return COPY if self.ends_with_k3s(volume) else way_without_copy(volume) or COPY

    def ends_with_k3s(self, volume: Object) -> bool:
        """Whether the file server or the Ceph cluster of a volume runs on the machines of K3s."""
        if share := share_of(volume):
            return bool(self._machine_data.nfs_machines(share))
        return storage_of(volume) in (CEPH_RBD, CEPHFS) and self._has_own_ceph

    def claims_with_the_same_files(self, volume: Object) -> list[str]:
        """The other claims whose folder is that of this PersistentVolume, contains it, or lies in it. Copies of them would be separate."""
        own = self.accesses.of_volume(volume)
        return [other.name for other in self.accesses.beside(own) if other.volume and bool(other.share) == bool(own.share)]

    @cached_property
    def node_folders(self) -> list[Data]:
        """The folders with data that any workload mounts with `hostPath`."""
        return list(self._machine_data.node_folders())

    @cached_property
    def _has_own_ceph(self) -> bool:
        return bool(self._machine_data.ceph_machines())
