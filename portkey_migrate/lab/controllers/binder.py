"""Gives each claim a volume: the binder and the provisioners.

Reproduces facts/kubernetes#volume-before-claim, facts/kubernetes#reserved-volumes, facts/kubernetes#reclaim-policy,
facts/volsync#claims-that-fill-themselves, facts/simplifications#volumes, facts/volsync#restores-happen-once, facts/k3s#local-volumes,
facts/talos#folders-on-the-disk, facts/kubernetes#replacing-a-bound-volume and facts/kubernetes#nfs-volumes.
"""

import hashlib
import json
import uuid
from collections.abc import Iterable
from typing import cast

from portkey_migrate.lab.api.admission import pod_refusal
from portkey_migrate.lab.api.fields import amount
from portkey_migrate.lab.controllers.controller import Controller, Key, is_active, key_of
from portkey_migrate.lab.objects.store import Object, Writer
from portkey_migrate.lab.storage.ceph import POOL
from portkey_migrate.lab.storage.folders import Folder, place
from portkey_migrate.lab.storage.records import Records
from portkey_migrate.lab.storage.volumes import DRIVER, PROVISIONED, claims, image_of, is_bound
from portkey_migrate.lab.world import Simulation

# ---- binder ----
# Binds claims to volumes, provisions volumes of the class ceph-block, and reclaims volumes without a claim.

_COMPLETED, _BY_CONTROLLER = "pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller"
#: Seconds between a claim and its dynamic volume.
_PROVISION_SECONDS = (1.0, 3.0)
_LOST = "Lost"
_RETRY_IF_BUSY = 5.0
#: A claim that is created before its volume is Available waits for the binder's next round (facts/kubernetes#volume-before-claim).
#: Measured: 0.6, 4.9, 9.9, 13.0, 15.0, 18.2, 29.7 s.
_NEXT_ROUND_SECONDS = (0.6, 30.0)


class Binder(Controller):
    """Binds claims and volumes; provisions and reclaims volumes of the class ceph-block."""

    name = "persistentvolume-binder"
    kinds = frozenset({"PersistentVolume", "PersistentVolumeClaim", "ReplicationDestination", "VolumeSnapshot"})

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if kind == "PersistentVolume":
            if new is None:
                self._delete_image(world, obj)
                if reference := obj["spec"].get("claimRef"):
                    yield ("claim", reference["namespace"], reference["name"]), 0.03
            else:
                yield ("volume", obj["metadata"]["name"]), world.latency("volume-available", self.cluster) if old is None else 0.03
        elif kind == "PersistentVolumeClaim":
            if new is None and obj["spec"].get("volumeName"):
                yield ("volume", obj["spec"]["volumeName"]), 0.03
            elif new is not None:
                yield ("claim", *key_of(obj)), world.rng(f"{self.cluster}/binder/claims").uniform(0.01, 0.07)
        else:
            for claim in self.list(world, "PersistentVolumeClaim", obj["metadata"]["namespace"]):
                if not is_bound(claim) and _data_source(claim):
                    yield ("claim", *key_of(claim)), 0.05

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        if key[0] == "volume":
            volume = self.get(world, "PersistentVolume", "", key[1])
            return None if volume is None else self._handle_volume(world, now, volume)
        claim = self.get(world, "PersistentVolumeClaim", key[1], key[2])
        if claim is None or not is_active(claim):
            return None
        if _COMPLETED in claim["metadata"].get("annotations", {}):
            self._handle_bound_claim(world, claim)
            return None
        return None if is_bound(claim) else self._handle_claim(world, key, claim)

    # ---- volumes ----

    def _handle_volume(self, world: Simulation, now: float, volume: Object) -> float | None:
        phase, claim_ref = volume.get("status", {}).get("phase", "Pending"), volume["spec"].get("claimRef") or {}
        if claim_ref.get("uid"):
            bound_claim = self.get(world, "PersistentVolumeClaim", claim_ref["namespace"], claim_ref["name"])
            if bound_claim is not None and bound_claim["metadata"]["uid"] == claim_ref["uid"]:
                if phase != "Bound" and bound_claim["spec"].get("volumeName") == volume["metadata"]["name"]:
                    self._bind_volume(world, now, bound_claim, volume)
                return None
            if phase != "Released":
                volume = self.patch(world, volume, {"status": {"phase": "Released"}})
            return self._reclaim(world, now, volume)
        if not is_active(volume):
            return None
        if phase != "Available":
            self.patch(world, volume, {"status": {"phase": "Available"}})
            for claim in self._older_claims(world, volume):
                self.enqueue(("claim", *key_of(claim)), now + world.rng(f"{self.cluster}/binder").uniform(*_NEXT_ROUND_SECONDS))
        return None

    def _bind_volume(self, world: Simulation, now: float, claim: Object, volume: Object) -> None:
        """A lost claim is bound again with its next change, or in the next round (facts/kubernetes#replacing-a-bound-volume)."""
        if claim.get("status", {}).get("phase") == _LOST:
            self.patch(world, volume, {"status": {"phase": "Bound"}})
            self.enqueue(("claim", *key_of(claim)), now + world.rng(f"{self.cluster}/binder").uniform(*_NEXT_ROUND_SECONDS))
        else:
            self.bind(world, claim, volume)

    def _older_claims(self, world: Simulation, volume: Object) -> list[Object]:
        """Claims that are older than the volume. They are handled in the binder's next round."""
        unbound = (claim for claim in self.list(world, "PersistentVolumeClaim") if not is_bound(claim))
        return [claim for claim in unbound if claim["spec"].get("volumeName") == volume["metadata"]["name"] or _is_reserved_for(volume, claim)]

    def _reclaim(self, world: Simulation, now: float, volume: Object) -> float | None:
        """With policy Delete, removes the image and the volume once no client has the image open (facts/kubernetes#reclaim-policy)."""
        if volume["spec"].get("persistentVolumeReclaimPolicy") != "Delete" or not _is_dynamic(volume):
            return None
        name = volume["metadata"]["name"]
        if any(one["spec"]["source"].get("persistentVolumeName") == name for one in self.list(world, "VolumeAttachment")):
            return now + _RETRY_IF_BUSY
        image = image_of(world, volume)
        if image is not None and not world.ceph.remove_image(world, image):
            return now + _RETRY_IF_BUSY
        if is_active(volume):
            self.delete(world, volume)
        return None

    def _delete_image(self, world: Simulation, volume: Object) -> None:
        """A volume that is deleted under policy Delete takes its image with it (facts/kubernetes#reclaim-policy)."""
        image = image_of(world, volume)
        if image is not None and _is_dynamic(volume) and volume["spec"].get("persistentVolumeReclaimPolicy") == "Delete":
            world.ceph.remove_image(world, image)

    # ---- claims ----

    def _handle_bound_claim(self, world: Simulation, claim: Object) -> None:
        volume = self.get(world, "PersistentVolume", "", claim["spec"].get("volumeName", ""))
        if volume is None and is_bound(claim):
            self.patch(world, claim, {"status": {"phase": _LOST}})
        elif volume is not None and not is_bound(claim) and (volume["spec"].get("claimRef") or {}).get("uid") in (None, claim["metadata"]["uid"]):
            self.bind(world, claim, volume)

    def _handle_claim(self, world: Simulation, key: Key, claim: Object) -> float | None:
        volume_name = claim["spec"].get("volumeName")
        if volume_name:
            volume = self.get(world, "PersistentVolume", "", volume_name)
            if volume is not None and _fits(volume, claim):
                self.bind(world, claim, volume)
            return None
        # The volume that is reserved for the claim, else the smallest free one of its class (measured).
        candidates = [one for one in self.list(world, "PersistentVolume") if _fits(one, claim)]
        candidates.sort(key=lambda one: (not _is_reserved_for(one, claim), amount(one["spec"]["capacity"]["storage"]), one["metadata"]["name"]))
        if candidates:
            self.bind(world, claim, candidates[0])
            return None
        return self._provision(world, key, claim)

    def _provision(self, world: Simulation, key: Key, claim: Object) -> float | None:
        storage_class = self.get(world, "StorageClass", "", claim["spec"].get("storageClassName") or "")
        if storage_class is None or storage_class.get("provisioner") != DRIVER:
            return None
        content = self._initial_content(world, claim)
        if content is None:
            return None  # its populator has no image yet; a change of the source wakes it
        if due := self.busy_until(world, key, world.rng(f"{self.cluster}/provisioner").uniform(*_PROVISION_SECONDS)):
            return due
        namespace, name = key[1], key[2]
        volume = dynamic_volume(world, claim, storage_class)
        item = "" if name.startswith("volsync-") else f"{namespace}/{name}"
        size = int(amount(volume["spec"]["capacity"]["storage"]))
        world.ceph.create_image(world, POOL, volume["spec"]["csi"]["volumeAttributes"]["imageName"], size, item, content)
        created = self.create(world, "PersistentVolume", volume)
        if created is not None:
            self.bind(world, claim, created)
        return None

    def _initial_content(self, world: Simulation, claim: Object) -> Records | None:
        """The content of the new image: empty, a snapshot's, or a restore's. None if there is nothing to fill it from yet."""
        source = _data_source(claim)
        if not source:
            return ()
        snapshot, namespace = source["name"], claim["metadata"]["namespace"]
        if source["kind"] == "ReplicationDestination":
            destination = self.get(world, "ReplicationDestination", namespace, snapshot)
            snapshot = ((destination or {}).get("status", {}).get("latestImage") or {}).get("name", "")
        volume_snapshot = self.get(world, "VolumeSnapshot", namespace, snapshot) if snapshot else None
        if volume_snapshot is None or not volume_snapshot.get("status", {}).get("readyToUse"):
            return None
        return world.volsync.snapshot_contents.get(volume_snapshot["status"].get("boundVolumeSnapshotContentName", ""), ())

    def bind(self, world: Simulation, claim: Object, volume: Object) -> None:
        unreserved = not volume["spec"].get("claimRef")
        volume_annotations = {_BY_CONTROLLER: "yes"} if unreserved else {}
        self.patch(
            world, volume, {"metadata": {"annotations": volume_annotations}, "spec": {"claimRef": _reference(claim)}, "status": {"phase": "Bound"}}
        )
        claim_annotations = {_COMPLETED: "yes", **({} if claim["spec"].get("volumeName") else {_BY_CONTROLLER: "yes"})}
        status = {"phase": "Bound", "accessModes": volume["spec"].get("accessModes"), "capacity": volume["spec"].get("capacity")}
        self.patch(
            world, claim, {"metadata": {"annotations": claim_annotations}, "spec": {"volumeName": volume["metadata"]["name"]}, "status": status}
        )


def dynamic_volume(world: Simulation, claim: Object, storage_class: Object) -> Object:
    """A volume as ceph-csi's provisioner creates it."""
    digest = hashlib.sha256(f"{world.seed}:{claim['metadata']['uid']}".encode()).hexdigest()
    image = uuid.UUID(digest[:32])
    attributes = {
        "clusterID": "rook-ceph",
        "imageFeatures": "layering",
        "imageFormat": "2",
        "imageName": f"csi-vol-{image}",
        "journalPool": POOL,
        "pool": POOL,
        "storage.kubernetes.io/csiProvisionerIdentity": f"1-{DRIVER}",
    }
    csi = {
        "driver": DRIVER,
        "fsType": "ext4",
        "volumeHandle": f"0001-0009-rook-ceph-0000000000000002-{image}",
        "volumeAttributes": attributes,
        "nodeStageSecretRef": {"name": "rook-csi-rbd-node", "namespace": "rook-ceph"},
        "controllerExpandSecretRef": {"name": "rook-csi-rbd-provisioner", "namespace": "rook-ceph"},
    }
    return _volume(claim, storage_class, {"csi": csi})


def _data_source(claim: Object) -> Object:
    """The data source of a claim. It counts only without spec.volumeName, because VolSync treats a claim with it as bound.

    See facts/volsync#claims-that-fill-themselves.
    """
    if claim["spec"].get("volumeName"):
        return {}
    return claim["spec"].get("dataSourceRef") or claim["spec"].get("dataSource") or {}


def _is_dynamic(volume: Object) -> bool:
    return bool(volume["metadata"].get("annotations", {}).get(PROVISIONED) == DRIVER)


def _is_reserved_for(volume: Object, claim: Object) -> bool:
    ref = volume["spec"].get("claimRef") or {}
    return (ref.get("namespace"), ref.get("name")) == key_of(claim)


def _fits(volume: Object, claim: Object) -> bool:
    """Whether a volume is Available, of the claim's class, large enough, and not reserved for another claim."""
    spec, ref = volume["spec"], volume["spec"].get("claimRef") or {}
    if volume.get("status", {}).get("phase") != "Available" or not is_active(volume):
        return False
    if ref and not _is_reserved_for(volume, claim):
        return False
    same = spec.get("storageClassName", "") == (claim["spec"].get("storageClassName") or "")
    return same and amount(spec["capacity"]["storage"]) >= amount(claim["spec"]["resources"]["requests"]["storage"])


# ---- volumes that are folders ----
# The provisioners of volumes that are folders: local-path, which K3s brings, and the one for subfolders of an NFS server.
# A claim of a class with `WaitForFirstConsumer` gets its volume only when a Pod that uses it has a node.

SELECTED_NODE = "volume.kubernetes.io/selected-node"
_CONFIGURATION = "local-path-config"
_RETRY = 15.0  # seconds


def claims_that_wait(world: Simulation, cluster: str, pod: Object) -> list[Object]:
    """The claims of a Pod that get a volume only when the Pod has a node."""
    out = []
    for name in claims(pod):
        claim = world.store.get(cluster, "PersistentVolumeClaim", pod["metadata"]["namespace"], name)
        if claim is not None and is_active(claim) and not is_bound(claim) and not claim["spec"].get("volumeName"):
            storage_class = world.store.get(cluster, "StorageClass", "", claim["spec"].get("storageClassName") or "") or {}
            if storage_class.get("volumeBindingMode") == "WaitForFirstConsumer":
                out.append(claim)
    return out


def select_node(world: Simulation, cluster: str, waiting: Iterable[Object], node: str) -> None:
    """The scheduler writes the node into the claims, and waits until they are bound."""
    for claim in waiting:
        patch = {"metadata": {"annotations": {SELECTED_NODE: claim["metadata"].get("annotations", {}).get(SELECTED_NODE, node)}}}
        namespace, name = key_of(claim)
        world.store.patch(cluster, "PersistentVolumeClaim", namespace, name, patch, Writer("scheduler"))


class FolderVolumes(Controller):
    """Creates a folder with its volume for each claim, and deletes both with the claim if the policy is Delete."""

    provisioner = ""  # as StorageClasses name it
    kinds = frozenset({"PersistentVolume", "PersistentVolumeClaim"})

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        if new is None:
            return
        if kind == "PersistentVolumeClaim" and not is_bound(obj):
            yield ("claim", *key_of(obj)), world.latency("local-path", self.cluster)
        elif kind == "PersistentVolume" and obj.get("status", {}).get("phase") == "Released":
            yield ("volume", obj["metadata"]["name"]), world.latency("local-path", self.cluster)

    def source_of(self, world: Simulation, claim: Object, storage_class: Object) -> Object | None:
        """The fields of the volume that say where its folder is; empty if a Pod has to come first; None if the folder cannot be created."""
        raise NotImplementedError

    def create_folder(self, world: Simulation, volume: Object, item: str) -> None:
        raise NotImplementedError

    def remove_folder(self, world: Simulation, volume: Object) -> None:
        raise NotImplementedError

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        if key[0] == "volume":
            self._reclaim(world, self.get(world, "PersistentVolume", "", key[1]))
            return None
        claim = self.get(world, "PersistentVolumeClaim", key[1], key[2])
        if claim is None or not is_active(claim) or is_bound(claim) or claim["spec"].get("volumeName"):
            return None
        storage_class = self.get(world, "StorageClass", "", claim["spec"].get("storageClassName") or "") or {}
        source = self.source_of(world, claim, storage_class) if storage_class.get("provisioner") == self.provisioner else {}
        if source is None:
            return now + _RETRY
        volume = self.create(world, "PersistentVolume", _volume(claim, storage_class, {"claimRef": _reference(claim), **source})) if source else None
        if volume is not None:
            self.create_folder(world, volume, f"{key[1]}/{key[2]}")
            cast("Binder", world.controllers[f"{self.cluster}/persistentvolume-binder"]).bind(world, claim, volume)
        return None

    def _reclaim(self, world: Simulation, volume: Object | None) -> None:
        if volume is None or not is_active(volume) or volume["metadata"].get("annotations", {}).get(PROVISIONED) != self.provisioner:
            return
        if volume.get("status", {}).get("phase") == "Released" and volume["spec"].get("persistentVolumeReclaimPolicy") == "Delete":
            self.remove_folder(world, volume)
            self.delete(world, volume)


class LocalPath(FolderVolumes):
    """local-path-provisioner. It creates a folder with a Pod that mounts the node's disk."""

    name = "local-path-provisioner"
    provisioner = "rancher.io/local-path"

    def source_of(self, world: Simulation, claim: Object, storage_class: Object) -> Object | None:
        node = claim["metadata"].get("annotations", {}).get(SELECTED_NODE)
        if not node:
            return {}
        root = self._root(world, node)
        if root is None:
            return None
        only_here = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
        affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [only_here]}]}}
        path = f"{root}/{_name_of(claim)}_{'_'.join(key_of(claim))}"
        if storage_class["metadata"].get("annotations", {}).get("defaultVolumeType") == "local":
            return {"local": {"path": path}, "nodeAffinity": affinity}
        return {"hostPath": {"path": path, "type": "DirectoryOrCreate"}, "nodeAffinity": affinity}

    def create_folder(self, world: Simulation, volume: Object, item: str) -> None:
        world.folders.create(world, place(volume), item)

    def remove_folder(self, world: Simulation, volume: Object) -> None:
        world.folders.remove(world, place(volume))

    def _root(self, world: Simulation, node: str) -> str | None:
        """The folder for the volumes of a node. None if the provisioner's Pod is refused, or cannot write there."""
        configuration = next(one for one in self.list(world, "ConfigMap") if one["metadata"]["name"] == _CONFIGURATION)
        paths = {one["node"]: one["paths"][0] for one in json.loads(configuration["data"]["config.json"])["nodePathMap"]}
        path = str(paths.get(node, paths["DEFAULT_PATH_FOR_NON_LISTED_NODES"]))
        pod = {"containers": [], "volumes": [{"name": "data", "hostPath": {"path": path}}]}
        if pod_refusal(world.store, self.cluster, configuration["metadata"]["namespace"], pod):
            return None
        system = (self.get(world, "Node", "", node) or {"status": {"nodeInfo": {"osImage": ""}}})["status"]["nodeInfo"]["osImage"]
        return None if system.startswith("Talos") and not path.startswith("/var/") else path


class NfsSubfolders(FolderVolumes):
    """nfs-subdir-external-provisioner. Its own Pod has the exported folder mounted."""

    name = "nfs-subdir-external-provisioner"
    provisioner = "cluster.local/nfs-subdir-external-provisioner"

    def source_of(self, world: Simulation, claim: Object, storage_class: Object) -> Object | None:
        programs = (one["spec"]["template"]["spec"] for one in self.list(world, "Deployment"))
        volumes = (volume for program in programs for volume in program.get("volumes", ()))
        export = next((one["nfs"] for one in volumes if one["name"] == f"{NfsSubfolders.name}-root"), None)
        if export is None:
            return None
        return {"nfs": {"server": export["server"], "path": f"{export['path']}/{'-'.join(key_of(claim))}-{_name_of(claim)}"}}

    def create_folder(self, world: Simulation, volume: Object, item: str) -> None:
        name = _share(volume)
        world.nfs.folders[name] = Folder(name, (), world.now)

    def remove_folder(self, world: Simulation, volume: Object) -> None:
        world.nfs.folders.pop(_share(volume), None)


def _reference(claim: Object) -> Object:
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", **{key: claim["metadata"][key] for key in ("namespace", "name", "uid")}}


def _name_of(claim: Object) -> str:
    return f"pvc-{claim['metadata']['uid']}"


def _share(volume: Object) -> str:
    return f"{volume['spec']['nfs']['server']}:{volume['spec']['nfs']['path']}"


def _volume(claim: Object, storage_class: Object, source: Object) -> Object:
    metadata = {"name": _name_of(claim), "annotations": {PROVISIONED: storage_class["provisioner"]}}
    spec = {
        "accessModes": list(claim["spec"]["accessModes"]),
        "capacity": {"storage": claim["spec"]["resources"]["requests"]["storage"]},
        "persistentVolumeReclaimPolicy": storage_class.get("reclaimPolicy", "Delete"),
        "storageClassName": storage_class["metadata"]["name"],
        "volumeMode": "Filesystem",
        **source,
    }
    return {"metadata": {**metadata, "finalizers": ["kubernetes.io/pv-protection"]}, "spec": spec, "status": {"phase": "Pending"}}
