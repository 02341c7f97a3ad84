"""Lets Talos mount a file system that another system has made. Its UUID is also the name of the volume. See facts/talos#a-disk-with-data."""

from __future__ import annotations

import json
from typing import Any

EXISTING_VOLUME, KIND = "ExistingVolume", "ExistingVolumeConfig"  # of a `Ref`, and of its document
#: Talos also mounts vfat, but reads no UUID from it.
FILE_SYSTEMS = ("ext4", "xfs")


def document(uuid: str) -> dict[str, Any]:
    """With this kind, Talos never partitions or formats."""
    return {"apiVersion": "v1alpha1", "kind": KIND, "name": uuid, "discovery": {"volumeSelector": {"match": f'volume.uuid == "{uuid}"'}}}


def patch(uuid: str, *, mounted: bool) -> str:
    return json.dumps(document(uuid) if mounted else {"apiVersion": "v1alpha1", "kind": KIND, "name": uuid, "$patch": "delete"})


def mount_point(uuid: str) -> str:
    return f"/var/mnt/{uuid}"
