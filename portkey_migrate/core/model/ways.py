"""The ways in which the data of a volume reaches Talos. Journals and `migrate inventory` hold these words."""

from collections.abc import Mapping
from dataclasses import dataclass

REBIND = "rebind"  # Talos gets a PersistentVolume for the same data in a Ceph cluster outside K3s
REMOUNT = "remount"  # Talos mounts the same folder of a file server
COPY = "copy"  # the files are copied to a new volume on Talos
EXPORT = "export"  # as `copy`, through a restic repository, because K3s ends before Talos exists
DISK = "disk"  # Talos mounts the disk that has the folder
#: These three are only shown. No move records them.
REPLICATE = "replicate"  # the database on it is replicated to new volumes
OPERATOR = "operator"  # it belongs to Pods that `migrate` cannot stop, so their operator has to move the data
LEFT_BEHIND = "left-behind"


@dataclass(frozen=True)
class VolumeSettings:
    """What the plan says about one volume of an app."""

    way: str = ""  # "": the app's method decides
    storage_class: str = ""  # of the copy on Talos
    size: str = ""  # of the copy on Talos


def way_of_folder(folder: str, volumes: Mapping[str, VolumeSettings]) -> str:
    """The folder of a node is copied, unless it lies in one that moves with its disk."""
    return DISK if any(settings.way == DISK and f"{folder}/".startswith(f"{name}/") for name, settings in volumes.items()) else COPY
