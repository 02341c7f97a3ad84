"""Attaches volumes to nodes, and detaches them when the node no longer uses them.

Reproduces facts/kubernetes#volumes-in-use, facts/kubernetes#detaching-volumes and facts/simplifications#volumes.
"""

import hashlib
import math
from collections.abc import Iterable
from dataclasses import dataclass, field

from portkey_migrate.lab.controllers.controller import Controller, Key, is_active, items_at, key_of
from portkey_migrate.lab.objects.store import Object
from portkey_migrate.lab.storage.volumes import DRIVER, claims, image_of, volume_of, volume_users
from portkey_migrate.lab.world import Simulation

# ---- reports of nodes ----
# The volumes that each node reports in `volumesInUse`. Its kubelet looks every 10 s and writes a change.
# A volume is mounted only after it was reported, and detached only after the node has reported that it is no longer in use.

REPORTS_CONTROLLER = "volume-reports"
INTERVAL = 10.0  # seconds between two reports of a kubelet


class VolumeReports(Controller):
    name = REPORTS_CONTROLLER
    kinds = frozenset({"Pod", "Node"})

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        node = obj["metadata"]["name"] if kind == "Node" else obj["spec"].get("nodeName", "")
        if node and (kind == "Node" or claims(obj)):
            yield (node,), next_report(self.cluster, node, world.now) - world.now

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        node = self.get(world, "Node", "", key[0])
        if node is None or (self.cluster, key[0]) in world.environment.silent_nodes:
            return None  # the node wakes it when it continues
        used, volumes = set(volume_users(world, self.cluster, key[0])), [one for one in self.list(world, "PersistentVolume") if "csi" in one["spec"]]
        mapped = {one["metadata"]["name"] for one in volumes if (image := image_of(world, one)) and (self.cluster, key[0]) in image.clients}
        names = sorted(unique_name(one) for one in volumes if one["metadata"]["name"] in used | mapped)
        if names != list(items_at(node, "status", "volumesInUse")):
            others = {key: value for key, value in node["status"].items() if key != "volumesInUse"}
            self.replace(world, {**node, "status": {**others, **({"volumesInUse": names} if names else {})}})
        return next_report(self.cluster, key[0], now) if mapped - used else None


def unique_name(volume: Object) -> str:
    """What Kubernetes calls the volume in the status of a Node."""
    csi = volume["spec"]["csi"]
    return f"kubernetes.io/csi/{csi['driver']}^{csi['volumeHandle']}"


def is_in_use(node: Object | None, volume: Object | None) -> bool:
    """Whether the node reports that it uses the volume."""
    return volume is not None and unique_name(volume) in items_at(node, "status", "volumesInUse")


def next_report(cluster: str, node: str, now: float) -> float:
    """When the kubelet reports next. Its reports and its Leases come at different times."""
    phase = int(hashlib.sha256(f"report/{cluster}/{node}".encode()).hexdigest()[:6], 16) % 10_000 / 1000.0
    passed = math.floor((now - phase) / INTERVAL + 1e-6)  # a report that is due now has passed, whatever the rounding
    return phase + (passed + 1) * INTERVAL


# ---- attachments ----
# VolumeAttachments: created when a Pod is scheduled, removed after the node reports the volume as unused, or by force after six silent minutes.
# ReadWriteOnce holds only inside one cluster: a second node has to wait (`Multi-Attach error`). This controller does not see the nodes of the other
# cluster.

ATTACHMENTS_CONTROLLER = "attachdetach-controller"
#: The volume of a deleted Pod on a silent node is detached after this time, even if the node still writes to it.
#: See facts/kubernetes#forced-detach and facts/simplifications#volumes.
_FORCED_DETACH_AFTER = 360.0


@dataclass
class Attachments(Controller):
    name = ATTACHMENTS_CONTROLLER
    kinds = frozenset({"Pod", "PersistentVolumeClaim", "VolumeAttachment", "Node"})

    attach_at: dict[str, float] = field(default_factory=dict)  # attachment → time at which it is attached

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "Pod":
            if claims(obj):
                yield ("pod", *key_of(obj)), 0.02
        elif kind == "VolumeAttachment":
            yield ("attachment", obj["metadata"]["name"]), 0.02
            if new is None:  # another node may wait for the volume
                for pod in self.list(world, "Pod"):
                    if claims(pod):
                        yield ("pod", *key_of(pod)), 0.1
        node = obj["metadata"]["name"] if kind == "Node" else obj["spec"].get("nodeName") if kind == "Pod" and new is None else None
        for one in self.list(world, "VolumeAttachment") if node else ():
            if one["spec"]["nodeName"] == node:
                yield ("attachment", one["metadata"]["name"]), 0.1

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        if key[0] == "pod":
            self._attach_for_pod(world, now, (key[1], key[2]))
            return None
        attachment = self.get(world, "VolumeAttachment", "", key[1])
        if attachment is None:
            self.attach_at.pop(key[1], None)
            return None
        return self._handle_attachment(world, now, attachment)

    def _attach_for_pod(self, world: Simulation, now: float, key: tuple[str, str]) -> None:
        pod = self.get(world, "Pod", *key)
        if pod is None or not is_active(pod) or not pod["spec"].get("nodeName"):
            return
        node = pod["spec"]["nodeName"]
        for claim in claims(pod):
            volume = volume_of(world, self.cluster, key[0], claim)
            if volume is None or "csi" not in volume["spec"]:
                continue
            attachments = [one for one in self.list(world, "VolumeAttachment") if _volume_name(one) == volume["metadata"]["name"]]
            attachment = next((one for one in attachments if one["spec"]["nodeName"] == node), None)
            if attachment is not None or (attachments and "ReadWriteMany" not in volume["spec"]["accessModes"]):
                continue  # Multi-Attach error: the Pod stays in ContainerCreating until the other attachment is gone
            name = attachment_name(node, volume["metadata"]["name"])
            self.attach_at[name] = now + 0.5 * world.latency("attach", f"{self.cluster}/attach")
            spec = {"attacher": DRIVER, "nodeName": node, "source": {"persistentVolumeName": volume["metadata"]["name"]}}
            self.create(world, "VolumeAttachment", {"metadata": {"name": name}, "spec": spec, "status": {"attached": False}})

    def _handle_attachment(self, world: Simulation, now: float, attachment: Object) -> float | None:
        name, node, volume = attachment["metadata"]["name"], attachment["spec"]["nodeName"], _volume_name(attachment)
        users = volume_users(world, self.cluster, node).get(volume, [])
        if not attachment["status"].get("attached") and users:
            if now < self.attach_at.get(name, 0.0):
                return self.attach_at[name]
            self.replace(world, {**attachment, "status": {"attached": True}})
            return None
        if any(map(is_active, users)):
            return None
        silent = world.environment.silent_nodes.get((self.cluster, node))
        if silent is not None:
            if now < silent + _FORCED_DETACH_AFTER:
                return silent + _FORCED_DETACH_AFTER
        elif users or is_in_use(self.get(world, "Node", "", node), self.get(world, "PersistentVolume", "", volume)):
            return None
        self.delete(world, attachment)
        return None


def attachment_name(node: str, volume: str) -> str:
    return "csi-" + hashlib.sha256(f"{volume}{DRIVER}{node}".encode()).hexdigest()


def _volume_name(attachment: Object) -> str:
    return str(attachment["spec"]["source"].get("persistentVolumeName", ""))
