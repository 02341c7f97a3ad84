"""Lets Talos mount a file system that another system has made. Its UUID is also the name of the volume. See facts/talos#a-disk-with-data."""

import json
from typing import Any

from portkey_migrate.core.model.versions import minor

EXISTING_VOLUME, KIND = "ExistingVolume", "ExistingVolumeConfig"  # of a `Ref`, and of its document
#: Talos also mounts vfat, but reads no UUID from it.
FILE_SYSTEMS = ("ext4", "xfs")


def mount_options(talos: str) -> dict[str, Any]:
    """The keys with which an app can run programs from a volume, as on K3s. Talos 1.14 would mount it with `noexec`."""
    return {"mount": {"secure": False}} if minor(talos) >= (1, 14) else {}


def named(name: str, uuid: str) -> dict[str, Any]:
    """With this kind, Talos never partitions or formats."""
    discovery = {"volumeSelector": {"match": f'volume.uuid == "{uuid}"'}}
    return {"apiVersion": "v1alpha1", "kind": KIND, "name": name, "discovery": discovery}


def document(uuid: str, talos: str) -> dict[str, Any]:
    """The volume of an app's data disk. `talos`: its version."""
    return {**named(uuid, uuid), **mount_options(talos)}


def patch(uuid: str, talos: str, *, mounted: bool) -> str:
    return json.dumps(document(uuid, talos) if mounted else {"apiVersion": "v1alpha1", "kind": KIND, "name": uuid, "$patch": "delete"})


def mount_point(uuid: str) -> str:
    return f"/var/mnt/{uuid}"
