"""The store of a volume: a claim beside it that gets what copies replace or delete. No app mounts it (docs/decisions/0075).

The first copy that keeps files creates it, and later ones use it again. No recipe names it.
"""

import math
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from portkey_migrate.apps.pods.helper_pods import OWNERS
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, is_default_class
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model import Fields, Ref, flatten, value_at
from portkey_migrate.core.sizes import GIB, MIB
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.data.copy.kept_place import NO_STORE
from portkey_migrate.data.volumes.new_volumes import creates_new_volumes
from portkey_migrate.inspection.storage.nfs import share_of
from portkey_migrate.systems.kube.claims import refusal_of_claim
from portkey_migrate.systems.kube.quantities import value_of

if TYPE_CHECKING:
    from portkey_migrate.systems.kube.api import Kube

CLAIM = "PersistentVolumeClaim"
_BLOCK = 4096  # bytes that a file can take beyond its size
_MARGIN = 1.5  # the program demands a quarter more than it keeps, and a file system needs room too
_RESERVE = 512 * MIB  # XFS has no smaller file system than 300 MiB


def size_for(entries: int, size: int) -> int:
    """The bytes of a store that can take all files of a volume."""
    return int(_MARGIN * (size + entries * _BLOCK)) + _RESERVE


def store_of(claim: Ref) -> Ref:
    return Ref(claim.system, CLAIM, claim.namespace, f"pm-kept-{claim.name}")


@dataclass(frozen=True)
class Store:
    """Reads what a cluster says about one store. `copies.py` creates and deletes it."""

    kube: Kube
    claim: Ref  # of the app
    folders_of_app: Collection[str] = ()
    size: int = 0  # bytes. 0: not known

    @property
    def ref(self) -> Ref:
        return store_of(self.claim)

    def exists(self) -> bool:
        return self.kube.read(self.ref).object is not None

    def has_volume(self) -> bool:
        return bool(value_at(self.kube.read(self.ref).object, "spec.volumeName"))

    def flaw(self) -> str:
        """Why the claim that exists is no place for kept files, or ""."""
        seen = self.kube.read(self.ref)
        if seen.object is None:
            return ""
        if seen.deleting:
            return f"PVC {self.ref.name} is being deleted"
        if not value_at(seen.object, MADE_BY_FIELD):
            return f"PVC {self.ref.name} exists, and `migrate` has not created it"
        volume = value_at(seen.object, "spec.volumeName")
        own = _folder_of(self.kube.read(Ref(self.claim.system, "PersistentVolume", "", volume)).object) if volume else ""
        for folder in self.folders_of_app:
            if own.startswith(folder) and own != folder:
                return f"the volume of PVC {self.ref.name} lies in {folder}, which the app mounts"
        return ""

    def obstacle(self) -> str:
        """Why there can be no store, as far as the cluster tells without a change, or ""."""
        if self.exists():
            return self.flaw()
        try:
            return refusal_of_claim(self.kube, self.ref, self._spec())
        except SendRefused as refusal:
            return refusal.message

    def content(self) -> Fields:
        """The fields of a new store. On Talos it ends with the app's volume, which a rollback to `planned` deletes."""
        fields = dict(flatten(self._spec(), "spec"))
        if self.claim.system == "target":
            volume = value_at(self.kube.read(self.claim).object, "spec.volumeName")
            owner = Ref("target", "PersistentVolume", "", volume) if volume else self.claim  # a retained volume outlives its claim
            if uid := self.kube.read(owner).uid:
                fields[OWNERS] = [{"apiVersion": "v1", "kind": owner.kind, "name": owner.name, "uid": uid}]
        return fields

    def _spec(self) -> dict[str, Any]:
        """Some classes reserve the whole size. A store gets that of the app's claim only if it may need it, or if a LimitRange demands more."""
        claim = self.kube.read(self.claim).object
        most = value_at(claim, "spec.resources.requests.storage")
        spec = {"storageClassName": self._class_for(claim), "accessModes": ["ReadWriteOnce"]}
        gibibytes = math.ceil(self.size / GIB)
        smaller = {**spec, "resources": {"requests": {"storage": f"{gibibytes}Gi"}}}
        if most and 0 < gibibytes * GIB < value_of(most) and not refusal_of_claim(self.kube, self.ref, smaller):
            return smaller
        return {**spec, "resources": {"requests": {"storage": most}}}

    def _class_for(self, claim: Mapping[str, Any] | None) -> str:
        classes = {found["metadata"]["name"]: found for found in self.kube.list("StorageClass")[0]}
        volumes = (found["spec"] for found in self.kube.list("PersistentVolume")[0])
        waiting = {spec.get("storageClassName") for spec in volumes if not spec.get("claimRef")}  # the store would get somebody's volume
        for name in (value_at(claim, "spec.storageClassName"), *(name for name, found in classes.items() if is_default_class(found))):
            if name in classes and name not in waiting and creates_new_volumes(classes[name]):
                return str(name)
        raise SendRefused(0, NO_STORE, f"neither the StorageClass of PVC {self.claim.name} nor a default one is certain to create a new volume")


def folders_of_app(context: Context, side: str) -> list[str]:
    """The folders of nodes and file servers that the app mounts. A provisioner can create its volumes in one of them."""
    inventory = inventory_of(context)
    volumes: list[Mapping[str, Any] | None] = []
    for member in inventory.members:
        volumes += pod_spec(member.kind, context.get(member.ref(side)).object).get("volumes") or ()
    for volume in inventory.volumes:
        if name := value_at(context.get(Ref(side, CLAIM, volume.namespace, volume.claim)).object, "spec.volumeName"):
            volumes.append(context.get(Ref(side, "PersistentVolume", "", name)).object)
    return sorted(set(filter(None, map(_folder_of, volumes))))


def _folder_of(volume: Mapping[str, Any] | None) -> str:
    """The folder of a PersistentVolume or of a volume of a Pod, with a slash at its end; "" if it has none."""
    paths = (value_at(volume, path) for path in ("hostPath.path", "spec.hostPath.path", "spec.local.path"))
    folder = next(filter(None, paths), "") or share_of(volume or {})
    return f"{folder.rstrip('/')}/" if folder else ""
