"""The kubelet's part for volumes: waits for the attachment, maps the image with the driver's Secret, and unmaps it when the Pod is gone.

Reproduces facts/kubernetes#pods-and-their-claims, facts/kubernetes#volumes-in-use, facts/ceph#driver-secrets, facts/k3s#local-volumes and
facts/simplifications#volumes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from portkey_migrate.lab.controllers import Object
from portkey_migrate.lab.controllers.attachments import attachment_name
from portkey_migrate.lab.controllers.volume_reports import is_in_use, next_report
from portkey_migrate.lab.controllers.volumes import claims, image_of, is_bound, node_ip, volume_of
from portkey_migrate.lab.programs import words_of
from portkey_migrate.lab.storage.ceph import ceph
from portkey_migrate.lab.storage.folders import folders, place

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


_RETRY = 2.0  # seconds until a failed mount is tried again
_AFTER_REPORT = 0.1  # seconds until the kubelet looks at its volumes again
_FALLBACK = 60.0  # the attachment wakes it; this is only a fallback


class Mounts:
    """The volumes of one cluster's nodes."""

    def __init__(self, cluster: str) -> None:
        self.cluster = cluster
        self.mapping: dict[tuple[str, str], float] = {}  # node, volume → time at which the image is mapped

    def claims_are_bound(self, world: Simulation, pod: Object) -> bool:
        namespace = pod["metadata"]["namespace"]
        return all(is_bound(world.store.get(self.cluster, "PersistentVolumeClaim", namespace, claim)) for claim in claims(pod))

    def next_attempt(self, world: Simulation, now: float, pod: Object) -> float | None:
        """When to try again before the Pod can start; None if all volumes are mounted."""
        node = pod["spec"]["nodeName"]
        for claim in claims(pod):
            volume = volume_of(world, self.cluster, pod["metadata"]["namespace"], claim)
            if volume is None:
                return now + _RETRY
            if place(volume) and not folders(world).mount(world, volume):
                return now + _RETRY  # MountVolume.SetUp failed: path does not exist
            if "csi" not in volume["spec"]:
                continue  # a folder on the node's own disk, or NFS
            when = self._next_map_attempt(world, now, node, volume, writes=not words_of(pod)[0])
            if when is not None:
                return when
        return None

    def _next_map_attempt(self, world: Simulation, now: float, node: str, volume: Object, *, writes: bool) -> float | None:  # noqa: PLR0911 (the driver's checks in their order)
        client, name, image = (self.cluster, node), volume["metadata"]["name"], image_of(world, volume)
        if image is None:
            return now + _RETRY  # MountVolume.MountDevice failed: image not found
        if client in image.clients:
            return None
        attachment = world.store.get(self.cluster, "VolumeAttachment", "", attachment_name(node, name))
        if attachment is None or not attachment["status"].get("attached"):
            return now + _FALLBACK
        if not is_in_use(world.store.get(self.cluster, "Node", "", node), volume):
            return next_report(self.cluster, node, now) + _AFTER_REPORT
        ref = volume["spec"]["csi"].get("nodeStageSecretRef") or {}
        if ref and world.store.get(self.cluster, "Secret", ref["namespace"], ref["name"]) is None:
            return now + _RETRY  # MountVolume.MountDevice failed: fetching NodeStageSecretRef … not found (facts/ceph#driver-secrets)
        # Watchers do not prevent this: a node of the other cluster can map an image in use (facts/ceph#two-writers, facts/simplifications#volumes).
        due = self.mapping.setdefault((node, name), now + 0.5 * world.latency("attach", f"{self.cluster}/map"))
        if now < due:
            return due
        del self.mapping[node, name]
        ceph(world).map_image(world, client, node_ip(world, self.cluster, node), image, writes=writes)
        return None

    def volumes_to_unmap(self, world: Simulation, pod: Object, after: float) -> list[tuple[tuple[str, str, str], float]]:
        """The volumes that the node unmaps for a deleted Pod, each with the seconds until then."""
        node, out = pod["spec"].get("nodeName", ""), []
        for claim in claims(pod) if node else ():
            volume = volume_of(world, self.cluster, pod["metadata"]["namespace"], claim)
            image = image_of(world, volume)
            if volume is not None and image is not None and (self.cluster, node) in image.clients:
                # The image is unmapped some time after its Pod is gone (facts/kubernetes#detaching-volumes).
                out.append((("unmap", node, volume["metadata"]["name"]), after + world.latency("detach", self.cluster)))
        return out

    def unmap(self, world: Simulation, node: str, name: str) -> None:
        """Unmaps a volume, unless another Pod of the node uses it. Its watcher disappears then, and its attachment after the next report."""
        volume = world.store.get(self.cluster, "PersistentVolume", "", name)
        image = image_of(world, volume)
        if image is None or any(self._uses(world, pod, node, name) for pod in world.store.list(self.cluster, "Pod")):
            return
        ceph(world).unmap_image(world, (self.cluster, node), image)

    def _uses(self, world: Simulation, pod: Object, node: str, name: str) -> bool:
        if pod["spec"].get("nodeName") != node or pod.get("status", {}).get("phase") in ("Succeeded", "Failed"):
            return False
        volumes = (volume_of(world, self.cluster, pod["metadata"]["namespace"], claim) for claim in claims(pod))
        return any(one is not None and one["metadata"]["name"] == name for one in volumes)
