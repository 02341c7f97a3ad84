"""How a workload on Talos mounts the claims that replace the folders of a K3s node."""

from collections.abc import Mapping
from typing import NamedTuple

from portkey_migrate.apps.pods.helper_pods import with_claims
from portkey_migrate.core.cluster.workloads import WORKLOADS
from portkey_migrate.core.model import AppInventory, Fields, Volume, value_at
from portkey_migrate.inspection.assignment.objects import Object


class _Part(NamedTuple):
    """A folder in a volume of a Pod."""

    volume: str
    path: str


def mounts_of_claims(kind: str, workload: Object | None, namespace: str, inventory: AppInventory | None) -> Fields:
    """The lists of volumes and containers that change. A folder inside another one becomes a `subPath` in the volume of that one."""
    prefix = f"{WORKLOADS[kind].template}.spec"
    spec = value_at(workload, prefix) or {}
    folders = {volume["name"]: str(value_at(volume, "hostPath.path")).rstrip("/") for volume in spec.get("volumes") or ()}
    parts = _inner_parts(folders, namespace, inventory)
    merged = {name for name, part in parts.items() if name != part.volume}
    wanted = {"volumes": with_claims([volume for volume in spec.get("volumes") or () if volume["name"] not in merged], namespace, inventory)}
    for key in ("initContainers", "containers"):
        wanted[key] = [_with_sub_paths(container, parts) for container in spec.get(key) or ()]
    return {f"{prefix}.{key}": value for key, value in wanted.items() if value != (spec.get(key) or [])}


def _inner_parts(folders: Mapping[str, str], namespace: str, inventory: AppInventory | None) -> dict[str, _Part]:
    """By the name of each volume of a Pod that has an inner folder. A Pod that names one claim in two volumes can fail to start."""
    parts = {}
    for volume in inventory.folders if inventory is not None else ():
        outer = [name for name, folder in folders.items() if folder == volume.folder]
        inner = [name for name, folder in folders.items() if folder in volume.inner_folders and volume.namespace == namespace]
        for name in inner:
            parts[name] = _Part((outer or inner)[0], volume.sub_path(folders[name]))
    return parts


def _with_sub_paths(container: Object, parts: Mapping[str, _Part]) -> Object:
    mounts = [_in_part(mount, parts[mount["name"]]) if mount["name"] in parts else mount for mount in container.get("volumeMounts") or ()]
    return {**container, "volumeMounts": mounts} if mounts else container


def _in_part(mount: Object, part: _Part) -> Object:
    key = "subPathExpr" if mount.get("subPathExpr") else "subPath"
    return {**mount, "name": part.volume, key: f"{part.path}/{mount[key]}" if mount.get(key) else part.path}


def change_of_definition(volume: Volume) -> str:
    """What the owner's own manifest has to mount on Talos, in words."""
    inner = (f"its subPath {volume.sub_path(folder)} in place of {folder}" for folder in volume.inner_folders)
    return ", ".join([f"the PVC {volume.claim} in place of the hostPath {volume.folder}", *inner])
