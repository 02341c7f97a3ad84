"""Storage of a new cluster: the connection to an external Ceph, snapshots, and Pods that test a volume.

Reproduces facts/ceph#driver-secrets, facts/platform-components#custom-resource-definitions and facts/simplifications#platform-components.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import TYPE_CHECKING

from portkey_migrate.lab.controllers import Controller, Key, Object, ended, is_active, is_ready, key_of, new_or_old
from portkey_migrate.lab.controllers.volumes import claims, image_of, volume_of
from portkey_migrate.lab.objects.store import timestamp
from portkey_migrate.lab.programs import words_of
from portkey_migrate.lab.storage.ceph import ceph

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

#: What Rook needs to connect, in its namespace.
_ACCESS = (("ConfigMap", "rook-ceph-mon-endpoints"), ("Secret", "rook-csi-rbd-node"), ("Secret", "rook-csi-rbd-provisioner"))
_FIRST_LOOK, _NEXT_LOOK = 5.0, 60.0


class CephClusters(Controller):
    """Rook: connects to an external Ceph cluster, as soon as its monitors and keys are known."""

    name = "rook-ceph-operator"
    kinds = frozenset({"CephCluster"})

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        del world, kind
        if old is None and new is not None:
            yield key_of(new), _FIRST_LOOK

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        cluster = self.get(world, "CephCluster", *key)
        if cluster is None:
            return None
        connected = all(self.get(world, kind, key[0], name) is not None for kind, name in _ACCESS)
        self.patch(world, cluster, {"status": {"phase": "Connected" if connected else "Connecting"}})
        return None if connected else now + _NEXT_LOOK


class Snapshots(Controller):
    """The snapshot controller: makes the snapshots of claims. VolSync's own are made by its controller."""

    name = "snapshot-controller"
    kinds = frozenset({"VolumeSnapshot"})

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        del kind
        if old is None and new is not None and not new["metadata"]["name"].startswith("volsync-"):
            yield key_of(new), world.rng(f"{self.cluster}/snapshots").uniform(1.0, 3.0)

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        snapshot = self.get(world, "VolumeSnapshot", *key)
        if snapshot is None or not is_active(snapshot):
            return None
        if not self.list(world, "VolumeSnapshotClass"):
            error = {"message": "cannot find default snapshot class", "time": timestamp(now)}
            self.patch(world, snapshot, {"status": {"readyToUse": False, "error": error}})
            return now + _NEXT_LOOK
        claim = snapshot["spec"]["source"].get("persistentVolumeClaimName", "")
        image = image_of(world, volume_of(world, self.cluster, key[0], claim))
        if image is None:
            return now + _NEXT_LOOK
        content = f"snapcontent-{snapshot['metadata']['uid']}"
        world.parts["volsync"].snapshot_contents[content] = ceph(world).content(world, image)
        files = files_of(world)
        files[content] = dict(files.get(image.name, {}))
        status = {"readyToUse": True, "boundVolumeSnapshotContentName": content, "creationTime": timestamp(now), "error": None}
        self.patch(world, snapshot, {"status": status})
        return None


class Programs(Controller):
    """Ends Pods that run once and have no owner: the simulation of an owner ends its own Pods.

    It understands a shell that writes a line to a file, or looks for one; others just succeed.
    """

    name = "programs"
    kinds = frozenset({"Pod"})

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        del world, kind
        pod = new_or_old(old, new)
        runs_once = pod["spec"].get("restartPolicy") == "Never" and not pod["metadata"].get("ownerReferences")
        runs_once = runs_once and not words_of(pod)[0]  # Containers runs the others
        if new is not None and runs_once and is_ready(pod) and pod["status"].get("phase") == "Running":
            yield key_of(pod), 1.0

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        pod = self.get(world, "Pod", *key)
        if pod is None or pod["status"].get("phase") != "Running":
            return None
        succeeds = self._run(world, pod, " ".join(pod["spec"]["containers"][0].get("command", ())))
        self.replace(world, ended(pod, int(not succeeds), timestamp(now)))
        return None

    def _run(self, world: Simulation, pod: Object, command: str) -> bool:
        written, wanted = re.search(r"echo (\S+) > (\S+?);?(?:\s|$)", command), re.search(r"grep -x (\S+) (\S+)", command)
        if not (written or wanted) or not claims(pod):
            return True
        files = self._files(world, pod["metadata"]["namespace"], next(iter(claims(pod))))
        if written:
            files[written[2]] = written[1]
        return wanted is None or files.get(wanted[2]) == wanted[1]

    def _files(self, world: Simulation, namespace: str, claim: str) -> dict[str, str]:
        """The files of a claim's volume. One that was restored from a snapshot begins with those of the snapshot."""
        volume, files = volume_of(world, self.cluster, namespace, claim), files_of(world)
        image = image_of(world, volume)
        if image is None:
            return {} if volume is None else files.setdefault(volume["metadata"]["name"], {})
        if image.name not in files:
            spec = (self.get(world, "PersistentVolumeClaim", namespace, claim) or {"spec": {}})["spec"]
            source = spec.get("dataSource") or spec.get("dataSourceRef") or {}
            snapshot = self.get(world, "VolumeSnapshot", namespace, source.get("name", "")) or {}
            files[image.name] = dict(files.get(snapshot.get("status", {}).get("boundVolumeSnapshotContentName", ""), {}))
        return files[image.name]


def files_of(world: Simulation) -> dict[str, dict[str, str]]:
    """The part `files` of the simulation: image, other volume or content of a snapshot → path → text."""
    files: dict[str, dict[str, str]] = world.parts.setdefault("files", {})
    return files
