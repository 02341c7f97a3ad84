"""Helpers for claims and volumes, used by several controllers.

Reproduces facts/ceph#one-image-two-clusters and facts/kubernetes#nfs-volumes.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from portkey_migrate.lab import app_facts
from portkey_migrate.lab.controllers import Object, items_at
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.programs import words_of
from portkey_migrate.lab.storage.ceph import Image, ceph
from portkey_migrate.lab.storage.folders import place

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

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
    return ceph(world).image(attributes.get("pool", ""), attributes.get("imageName", ""))


def volume_of(world: Simulation, cluster: str, namespace: str, claim: str) -> Object | None:
    """The PersistentVolume of a claim. A mounted volume stays mounted in any phase of the claim."""
    claim_object = world.store.get(cluster, "PersistentVolumeClaim", namespace, claim)
    return None if claim_object is None else world.store.get(cluster, "PersistentVolume", "", claim_object["spec"].get("volumeName", ""))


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
    return all(one["mount"] in paths for one in app_facts.volumes(app_facts.part_of(environment_of(world).facts, pod)) if "mount" in one)


def written_data(world: Simulation, cluster: str, pod: Object) -> tuple[str, ...]:
    """The images and NFS folders that store a write of a Pod, or the Pod's uid if it is in a container.

    Empty if the Pod has no volume, or if its node cannot write to one of its images.
    """
    if not uses_its_volumes(world, pod):
        return (pod["metadata"]["uid"],)
    client, out = (cluster, pod["spec"].get("nodeName", "")), []
    for claim in claims(pod):
        image = image_of(world, volume_of(world, cluster, pod["metadata"]["namespace"], claim))
        if image is not None and not ceph(world).writable(client, image):
            return ()
        if image is not None:
            out.append(image.name)
    return (*out, *written_folders(world, cluster, pod))


def node_ip(world: Simulation, cluster: str, node: str) -> str:
    node_object = world.store.get(cluster, "Node", "", node) or {}
    return next((one["address"] for one in items_at(node_object, "status", "addresses") if one["type"] == "InternalIP"), "")


def size_in_bytes(text: str) -> int:
    for unit, power in (("Ki", 10), ("Mi", 20), ("Gi", 30), ("Ti", 40)):
        if text.endswith(unit):
            return int(float(text[: -len(unit)]) * (1 << power))
    return int(text)
