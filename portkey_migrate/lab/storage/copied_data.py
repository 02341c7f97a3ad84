"""Reads and writes the content of a volume as a copy does, whatever the volume is: a folder or an image.

Reproduces facts/simplifications#copies-of-volumes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.controllers.volumes import image_of, volume_of
from portkey_migrate.lab.storage.ceph import Image, NodeKey, WritePeriod, ceph
from portkey_migrate.lab.storage.folders import folders, place
from portkey_migrate.lab.storage.nfs import nfs

if TYPE_CHECKING:
    from portkey_migrate.lab.storage.records import Records
    from portkey_migrate.lab.world import Simulation

Object = dict[str, Any]


def mounted_at(world: Simulation, cluster: str, pod: Object, path: str) -> str:
    """The name of the folder or image that a Pod has mounted at a path; "" if there is none."""
    mounts = (one for container in pod["spec"]["containers"] for one in container.get("volumeMounts", ()))
    name = next((one["name"] for one in mounts if one["mountPath"].rstrip("/") == path.rstrip("/")), "")
    source: Object = next((one for one in pod["spec"].get("volumes", ()) if one["name"] == name), {})
    claim = source.get("persistentVolumeClaim") or {}
    volume = volume_of(world, cluster, pod["metadata"]["namespace"], claim["claimName"]) if claim else None
    image, server = image_of(world, volume), source.get("nfs") or (volume or {}).get("spec", {}).get("nfs")
    return image.name if image is not None else f"{server['server']}:{server['path']}" if server else place(volume)


def content(world: Simulation, name: str) -> Records:
    image = _image(world, name)
    return ceph(world).content(world, image) if image is not None else nfs(world).content(world, name)


def unfinished(world: Simulation) -> dict[str, float]:
    """The volumes with an unfinished copy → how much of a pass has arrived, from 0 to 1."""
    return folders(world).unfinished


def begin(world: Simulation, name: str, at: NodeKey) -> float:
    """A copy begins to write into a volume. Returns how much has arrived before."""
    folders(world).copy_periods.setdefault(name, []).append(WritePeriod(world.now, float("inf"), at))
    return unfinished(world).setdefault(name, 0.0)


def end(world: Simulation, name: str, passed: float, *, content: Records | None = None, is_whole: bool = False) -> None:
    """The copy writes no more. `passed`: the part of the rest that has arrived. `content`: what the volume contains now, after a complete pass."""
    periods = folders(world).copy_periods[name]
    periods[-1] = periods[-1]._replace(end=world.now)
    arrived = unfinished(world)[name]
    unfinished(world)[name] = arrived + (1.0 - arrived) * passed
    if content is not None:
        target = _image(world, name) or nfs(world).folders[name]
        target.base, target.since = content, world.now
    if is_whole:
        del unfinished(world)[name]
        folders(world).before_copy.pop(name, None)
        folders(world).compared.discard(name)


def keep(world: Simulation, name: str) -> None:
    """A copy keeps what it replaces, from its first pass on."""
    folders(world).before_copy.setdefault(name, content(world, name))


def discard(world: Simulation, name: str) -> None:
    """A copy gives up what it has kept."""
    folders(world).before_copy.pop(name, None)


def restore(world: Simulation, name: str) -> bool:
    """An unfinished copy is undone. False: it has kept nothing, so it stays."""
    if name in folders(world).before_copy:
        target = _image(world, name) or nfs(world).folders[name]
        target.base, target.since = folders(world).before_copy.pop(name), world.now
        del unfinished(world)[name]
        folders(world).compared.discard(name)
    return name not in unfinished(world)


def _image(world: Simulation, name: str) -> Image | None:
    return next((one for one in ceph(world).images.values() if one.name == name), None)
