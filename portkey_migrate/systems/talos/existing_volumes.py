"""Lets Talos mount a file system that another system has made. See facts/talos#a-disk-with-data."""

from __future__ import annotations

from typing import Any

KIND = "ExistingVolumeConfig"
#: Talos also mounts vfat, but reads no UUID from it.
FILE_SYSTEMS = ("ext4", "xfs")


def document(name: str, uuid: str) -> dict[str, Any]:
    """With this kind, Talos never partitions or formats. `name` has letters, digits and hyphens; `uuid` is that of the file system."""
    return {"apiVersion": "v1alpha1", "kind": KIND, "name": name, "discovery": {"volumeSelector": {"match": f'volume.uuid == "{uuid.lower()}"'}}}


def removal(name: str) -> dict[str, Any]:
    """The patch that unmounts the file system, for a machine that has its document."""
    return {"apiVersion": "v1alpha1", "kind": KIND, "name": name, "$patch": "delete"}


def mount_point(name: str) -> str:
    return f"/var/mnt/{name}"


def volume_id(name: str) -> str:
    """The id of its `volumestatus` and its `mountstatus`."""
    return f"e-{name}"
