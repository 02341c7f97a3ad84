"""Decides from the objects of K3s how each volume reaches Talos. `migrate init`, `migrate inventory` and a move all ask here.

A method gives the default for the volumes of an app, and the plan can correct each one. `copy` copies all but shares. The other methods copy
nothing, and discovery refuses them for a volume that Talos cannot use.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from functools import cached_property

from portkey_migrate.apps.assignment.objects import Object, prefixes
from portkey_migrate.apps.nodes.machine_data import Data, Lister, MachineData, only_node
from portkey_migrate.apps.storage.nfs import is_smb, share_of
from portkey_migrate.core.cluster.names import CEPH_RBD, LOCAL_PATH, MADE_BY_FIELD
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.ways import COPY, REBIND, REMOUNT

NFS, SMB, CEPHFS, LONGHORN, HOST_PATH = "nfs", "smb", "cephfs", "longhorn", "host-path"
#: By the end of the name of a CSI driver. Rook puts its namespace before those of Ceph.
_DRIVERS = {"rbd.csi.ceph.com": CEPH_RBD, "cephfs.csi.ceph.com": CEPHFS, "driver.longhorn.io": LONGHORN}
#: The label of the volume with which the provisioner of NFS subfolders mounts the folder that contains all others.
_ROOT_OF_PROVISIONER = "metadata.labels.nfs-subdir-external-provisioner"


def storage_of(volume: Object) -> str:
    """The storage of a PersistentVolume, as a word for people; the name of its driver if that is not a known one."""
    if share_of(volume):
        return SMB if is_smb(volume) else NFS
    if local_path(volume):
        return LOCAL_PATH
    driver = str(value_at(volume, "spec.csi.driver") or "other")
    return next((name for known, name in _DRIVERS.items() if driver.endswith(known)), driver)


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
        self._cluster, self._machine_data = cluster, MachineData(cluster)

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
        place = _place(volume)
        if not place:
            return []
        at, below = self._claims_by_folder
        found = {*below.get(place, ()), *(claim for parent in prefixes(place, "/") for claim in at.get(parent, ()))}
        return sorted(found - {_claim_of(volume)})

    @cached_property
    def node_folders(self) -> list[Data]:
        """The folders with data that any workload mounts with `hostPath`."""
        return list(self._machine_data.node_folders())

    @cached_property
    def _has_own_ceph(self) -> bool:
        return bool(self._machine_data.ceph_machines())

    @cached_property
    def _claims_by_folder(self) -> tuple[Mapping[str, list[str]], Mapping[str, list[str]]]:
        """The bound claims at each folder, and those at or below it."""
        at, below = defaultdict[str, list[str]](list), defaultdict[str, list[str]](list)
        for volume in self._cluster.list("source", "PersistentVolume"):
            is_of_app = not value_at(volume, _ROOT_OF_PROVISIONER) and not value_at(volume, MADE_BY_FIELD)
            if is_of_app and value_at(volume, "status.phase") == "Bound" and (place := _place(volume)):
                at[place].append(_claim_of(volume))
                for parent in prefixes(place, "/"):
                    below[parent].append(_claim_of(volume))
        return at, below


def local_path(volume: Object) -> str:
    return str(value_at(volume, "spec.local.path") or value_at(volume, "spec.hostPath.path") or "")


def _place(volume: Object) -> str:
    """`MACHINE:/path` of a PersistentVolume that is a folder; else ""."""
    path = local_path(volume)
    return (f"{only_node(volume)}:{path}" if path else share_of(volume)).rstrip("/")


def _claim_of(volume: Object) -> str:
    return f"{value_at(volume, 'spec.claimRef.namespace')}/{value_at(volume, 'spec.claimRef.name')}"
