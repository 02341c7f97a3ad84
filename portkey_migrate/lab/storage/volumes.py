"""Leads from a Pod or a claim to its volume, and to the data in it.

Reproduces facts/ceph#one-image-two-clusters, facts/kubernetes#nfs-volumes and facts/simplifications#copies-of-volumes.
"""

from collections.abc import Iterator
from typing import TYPE_CHECKING

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.controllers.controller import items_at
from portkey_migrate.lab.objects.store import Object, has_ended
from portkey_migrate.lab.programs.program import words_of
from portkey_migrate.lab.storage.ceph import Image, NodeKey, WritePeriod
from portkey_migrate.lab.storage.folders import place

if TYPE_CHECKING:
    from portkey_migrate.lab.storage.records import Records
    from portkey_migrate.lab.world import Simulation

# ---- claims and volumes ----
# Helpers for claims and volumes, used by several controllers.

DRIVER = "rook-ceph.rbd.csi.ceph.com"
PROVISIONED = "pv.kubernetes.io/provisioned-by"


def claims(pod: Object) -> list[str]:
    """The claims that a Pod mounts."""
    return [one["persistentVolumeClaim"]["claimName"] for one in items_at(pod, "spec", "volumes") if one.get("persistentVolumeClaim")]


def is_bound(claim: Object | None) -> bool:
    return claim is not None and claim.get("status", {}).get("phase") == "Bound"


def image_of(world: Simulation, volume: Object | None) -> Image | None:
    """The RBD image behind a PersistentVolume."""
    attributes = ((volume or {}).get("spec", {}).get("csi") or {}).get("volumeAttributes") or {}
    return world.ceph.images.get((attributes.get("pool", ""), attributes.get("imageName", "")))


def volume_of(world: Simulation, cluster: str, namespace: str, claim: str) -> Object | None:
    """The PersistentVolume of a claim. A mounted volume stays mounted in any phase of the claim."""
    claim_object = world.store.get(cluster, "PersistentVolumeClaim", namespace, claim)
    return None if claim_object is None else world.store.get(cluster, "PersistentVolume", "", claim_object["spec"].get("volumeName", ""))


def volume_users(world: Simulation, cluster: str, node: str) -> dict[str, list[Object]]:
    """The Pods of a node by the names of their volumes. A Terminating Pod uses its volumes until it is gone."""
    users: dict[str, list[Object]] = {}
    for pod in world.store.list(cluster, "Pod"):
        if pod["spec"].get("nodeName") == node and not has_ended(pod):
            for volume in filter(None, (volume_of(world, cluster, pod["metadata"]["namespace"], claim) for claim in claims(pod))):
                users.setdefault(volume["metadata"]["name"], []).append(pod)
    return users


def written_folders(world: Simulation, cluster: str, pod: Object) -> Iterator[str]:
    """The folders to which an app's Pod can write, as SERVER:PATH or NODE:PATH. One that copies volumes is no app."""
    if words_of(pod)[0]:
        return
    for one in items_at(pod, "spec", "volumes"):
        claim = one.get("persistentVolumeClaim") or {}
        volume = volume_of(world, cluster, pod["metadata"]["namespace"], claim["claimName"]) if claim else None
        source = one.get("nfs") or (volume or {}).get("spec", {}).get("nfs")
        if source and not source.get("readOnly") and not claim.get("readOnly"):
            yield f"{source['server']}:{source['path']}"
        elif (name := place(volume)) and not claim.get("readOnly"):
            yield name
        elif one.get("hostPath", {}).get("type") == "Directory":
            yield f"{pod['spec'].get('nodeName', '')}:{one['hostPath']['path']}"


def uses_its_volumes(world: Simulation, pod: Object) -> bool:
    """Whether the volumes are mounted where the programs of the Pod keep their files. Otherwise these are in a container, and end with it."""
    paths = [mount["mountPath"] for container in pod["spec"]["containers"] for mount in container.get("volumeMounts", ())]
    return all(one["mount"] in paths for one in app_facts.volumes(app_facts.part_of(world.environment.facts, pod)) if "mount" in one)


def written_data(world: Simulation, cluster: str, pod: Object) -> tuple[str, ...]:
    """The images and NFS folders that store a write of a Pod, or the Pod's uid if it is in a container.

    Empty if the Pod has no volume, or if its node cannot write to one of its images.
    """
    if not uses_its_volumes(world, pod):
        return (pod["metadata"]["uid"],)
    client, out = (cluster, pod["spec"].get("nodeName", "")), []
    for claim in claims(pod):
        image = image_of(world, volume_of(world, cluster, pod["metadata"]["namespace"], claim))
        if image is not None and not world.ceph.writable(client, image):
            return ()
        if image is not None:
            out.append(image.name)
    return (*out, *written_folders(world, cluster, pod))


def node_ip(world: Simulation, cluster: str, node: str) -> str:
    node_object = world.store.get(cluster, "Node", "", node) or {}
    return next((one["address"] for one in items_at(node_object, "status", "addresses") if one["type"] == "InternalIP"), "")


# ---- content ----
# Reads and writes the content of a volume as a copy does, whatever the volume is: a folder or an image.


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
    """The records in an image or a folder; none if it has been deleted, or if they were in a container."""
    if (image := _image(world, name)) is not None:
        return world.ceph.content(world, image)
    return world.nfs.content(world, name) if name in world.nfs.folders else ()


def begin_copy(world: Simulation, name: str, at: NodeKey) -> float:
    """A copy begins to write into a volume. Returns how much has arrived before."""
    world.folders.copy_periods.setdefault(name, []).append(WritePeriod(world.now, float("inf"), at))
    return world.folders.unfinished.setdefault(name, 0.0)


def end_copy(world: Simulation, name: str, passed: float, *, content: Records | None = None, is_whole: bool = False) -> None:
    """The copy writes no more. `passed`: the part of the rest that has arrived. `content`: what the volume contains now, after a complete pass."""
    periods = world.folders.copy_periods[name]
    periods[-1] = periods[-1]._replace(end=world.now)
    arrived = world.folders.unfinished[name]
    world.folders.unfinished[name] = arrived + (1.0 - arrived) * passed
    if content is not None:
        target = _image(world, name) or world.nfs.folders[name]
        target.base, target.since = content, world.now
    if is_whole:
        del world.folders.unfinished[name]
        world.folders.before_copy.pop(name, None)
        world.folders.compared.discard(name)


def restore(world: Simulation, name: str) -> bool:
    """An unfinished copy is undone. False: it has kept nothing, so it stays."""
    if name in world.folders.before_copy:
        target = _image(world, name) or world.nfs.folders[name]
        target.base, target.since = world.folders.before_copy.pop(name), world.now
        del world.folders.unfinished[name]
        world.folders.compared.discard(name)
    return name not in world.folders.unfinished


def _image(world: Simulation, name: str) -> Image | None:
    return next((one for one in world.ceph.images.values() if one.name == name), None)
