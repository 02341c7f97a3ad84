"""Shares: folders of an NFS or SMB server, as volumes of Pods and PersistentVolumes name them. Each is written as `server:/path`."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from portkey_migrate.core.cluster.programs import programs_of
from portkey_migrate.core.cluster.workloads import containers_of
from portkey_migrate.core.model import value_at

#: The provisioner of NFS subfolders has this variable.
_OF_PROVISIONER = "PROVISIONER_NAME"
_LOCAL_PROVISIONER = "local-volume-provisioner"  # the image of the static provisioner of `local` volumes


def share_of(volume: Mapping[str, Any]) -> str:
    """The folder of a PersistentVolume, or of a volume of a Pod; "" if it is not on a file server."""
    nfs = value_at(volume, "spec.nfs") or volume.get("nfs")
    if nfs:
        return f"{nfs['server']}:{nfs['path']}"
    attributes = _attributes(volume)
    if address := _smb_address(attributes):
        server, _, path = address.partition("/")
    else:
        server, path = attributes.get("server", ""), attributes.get("share", "")
    if not server or not path:
        return ""
    return f"{server}:/{'/'.join(filter(None, (path.strip('/'), attributes.get('subdir', '').strip('/'))))}"


def server_of(share: str) -> str:
    """The host name or the address of a share, in one spelling."""
    return share.partition(":/")[0].rstrip(":").strip("[]").rstrip(".").lower()


def file_servers(volumes: Iterable[Mapping[str, Any]]) -> list[str]:
    """The host names and addresses in the shares among these volumes."""
    return sorted({share_of(volume).partition(":/")[0] for volume in volumes} - {""})


def is_smb(volume: Mapping[str, Any]) -> bool:
    return bool(_smb_address(_attributes(volume)))


def _attributes(volume: Mapping[str, Any]) -> dict[str, str]:
    """What a driver is told about a volume. A share is recognized by these and not by the driver's name, which its installation can choose."""
    attributes = value_at(volume.get("spec") or volume, "csi.volumeAttributes") or {}
    return {str(key).lower(): str(value) for key, value in attributes.items()}


def _smb_address(attributes: Mapping[str, str]) -> str:
    """`server/share/folder`, from `//server/share/folder`."""
    address = attributes.get("source", "").replace("\\", "/")
    return address[2:] if address.startswith("//") else ""


def shares_of_pod(pods: Mapping[str, Any], claims: Mapping[str, str]) -> Iterator[tuple[str, bool]]:
    """Each folder that a Pod mounts, and whether it can write to it. `claims`: the folders of the claims in its namespace."""
    if is_provisioner(pods):
        return
    for volume in pods.get("volumes") or []:
        claim = volume.get("persistentVolumeClaim") or {}
        share = share_of(volume) or claims.get(str(claim.get("claimName")), "")
        if share:
            yield share, can_write(pods, volume)


def can_write(pods: Mapping[str, Any], volume: Mapping[str, Any]) -> bool:
    """Whether a container can write to this volume of its Pod."""
    source = volume.get("nfs") or volume.get("csi") or volume.get("persistentVolumeClaim") or {}
    mounts = (mount for container in containers_of(pods) for mount in container.get("volumeMounts") or [])
    return not source.get("readOnly") and any(mount["name"] == volume["name"] and not mount.get("readOnly") for mount in mounts)


def is_provisioner(pods: Mapping[str, Any]) -> bool:
    """Whether Pods mount the folder above many volumes only to create and remove the folders of these."""
    return any(program.has_variable(_OF_PROVISIONER) or program.short_image == _LOCAL_PROVISIONER for program in programs_of(pods))


def overlap(one: str, other: str) -> bool:
    """Whether one of two folders contains the other, or they are the same."""
    (server, _, path), (other_server, _, other_path) = one.partition(":"), other.partition(":")
    here, there = f"{path.rstrip('/')}/", f"{other_path.rstrip('/')}/"
    return server == other_server and (here.startswith(there) or there.startswith(here))
