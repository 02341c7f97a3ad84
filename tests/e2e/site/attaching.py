"""A StorageClass on loop devices that behaves as Longhorn's does towards Kubernetes (docs/facts/longhorn.md#room-for-replicas).

A claim is bound even if there is no room for its volume, which then does not attach. A volume attaches to one node at a time, and that takes time.
"""

import math
import time
from dataclasses import dataclass, field

from portkey_migrate.systems.kube.quantities import value_of
from tests.e2e.site.csi_driver import STORAGE, CsiDriver

STORAGE_CLASS = "attaching"
#: Seconds (docs/facts/kubernetes.md#attaching-volumes).
TO_ATTACH, TO_DETACH = 10, 3
FINALIZER = "external-attacher/attaching"


@dataclass
class Volume:
    claim: str  # namespace/name
    handle: str
    size: int
    has_room: bool = False
    attachment: str = ""  # the uid of the VolumeAttachment that has it, or is getting it
    nodes: list = field(default_factory=list)  # one for each attachment so far


class AttachingCsi(CsiDriver):
    """The volumes of one cluster, which each of its nodes can mount. They are sparse files on its server."""

    name = "attaching.csi.example.com"

    def __init__(self, cluster):
        super().__init__(cluster, STORAGE_CLASS, {})
        self.room = math.inf  # bytes. Each volume counts with its full size
        self._volumes = {}  # by the name of the PersistentVolume, also after its deletion
        self._began = {}
        self._folder = cluster.machine.var / "lib/attaching"
        self._folder.mkdir()
        self._start("files", self._folder)

    def nodes_by_claim(self, namespace):
        """The nodes to which the volume of each claim has been attached so far."""
        volumes = [volume for volume in list(self._volumes.values()) if volume.claim.startswith(f"{namespace}/")]
        return {volume.claim.partition("/")[2]: set(volume.nodes) for volume in volumes}

    def _create(self, claim, size):
        name = f"pvc-{claim['uid']}"
        handle = f"{name}_{claim['namespace']}_{claim['name']}"  # by this form, the judge knows its claim
        if name not in self._volumes:
            self._volumes[name] = Volume(f"{claim['namespace']}/{claim['name']}", handle, int(value_of(size)))
            with (self._folder / handle).open("wb") as file:
                file.truncate(self._volumes[name].size)
        return {"volumeHandle": handle}

    def _attach(self, attachments):
        self._give_room()
        for attachment in attachments:
            volume = self._volumes[attachment["spec"]["source"]["persistentVolumeName"]]
            if "deletionTimestamp" in attachment["metadata"]:
                self._detach_one(attachment, volume)
            elif not attachment["status"]["attached"]:
                self._attach_one(attachment, volume)

    def _give_room(self):
        for volume in self._volumes.values():
            taken = sum(other.size for other in self._volumes.values() if other.has_room)
            volume.has_room |= taken + volume.size <= self.room

    def _attach_one(self, attachment, volume):
        uid = attachment["metadata"]["uid"]
        if not attachment["metadata"].get("finalizers"):
            self._set_finalizers(attachment, [FINALIZER])
        if not volume.has_room:
            self._set_status(attachment, attachError={"message": f"the volume of {volume.claim} has no room, and is not ready"})
            return
        volume.attachment = volume.attachment or uid
        if volume.attachment == uid and self._has_lasted(("attach", uid), TO_ATTACH):
            volume.nodes.append(attachment["spec"]["nodeName"])
            self._set_status(attachment, attached=True, attachError=None)

    def _detach_one(self, attachment, volume):
        uid = attachment["metadata"]["uid"]
        if volume.attachment == uid:
            if not self._has_lasted(("detach", uid), TO_DETACH):
                return
            volume.attachment = ""
        self._set_finalizers(attachment, None)

    def _has_lasted(self, work, seconds):
        now = time.monotonic()
        return now - self._began.setdefault(work, now) >= seconds

    def _set_finalizers(self, attachment, finalizers):
        self._cluster.patch(f"{STORAGE}/volumeattachments/{attachment['metadata']['name']}", {"metadata": {"finalizers": finalizers}})

    def _delete(self, handle):
        (self._folder / handle).unlink(missing_ok=True)
        next(volume for volume in self._volumes.values() if volume.handle == handle).size = 0
