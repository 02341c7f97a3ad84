"""Folders of a K3s node that Pods mount with `hostPath`. Talos has few writable folders, so there a claim takes the place of each.

On K3s the folder gets a claim too, through which it is copied like any other volume. The app itself keeps its `hostPath` there.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.apps.storage.volumes_volume_place import with_claims
from portkey_migrate.apps.workloads.steps_target_workload import TargetWorkloadStep
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, is_default_class
from portkey_migrate.core.cluster.workloads import WORKLOADS, claims_of_pods
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Volume, flatten, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet
from portkey_migrate.core.steps import Step


@dataclass(frozen=True)
class MakeFolderVolume(Step):
    """Creates a PersistentVolume on K3s for the folder. Deleting it deletes no file."""

    kind: ClassVar[str] = "folder-volume"
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")
    namespace: str
    folder: str

    @property
    def name(self) -> str:
        return f"{self.kind}:source{self.folder}"

    def ref(self, context: Context) -> Ref:
        return Ref("source", "PersistentVolume", "", self._volume(context).volume)

    def desired(self, observed: Observation, context: Context) -> Fields:
        self._refuse_foreign(observed, context)
        volume = self._volume(context)
        labels = value_at(context.get(Ref("source", "Node", "", volume.node)).object, "metadata.labels") or {}
        on_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [labels.get("kubernetes.io/hostname", volume.node)]}
        spec = {
            "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": volume.size},
            "hostPath": {"path": self.folder, "type": "Directory"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
            "persistentVolumeReclaimPolicy": "Retain",
            "claimRef": {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "namespace": self.namespace, "name": volume.claim},
            **_default_class(context),
        }
        return {MADE_BY_FIELD: context.key, **flatten(spec, "spec")}

    def verify(self, change: Change, context: Context) -> CheckResult:
        """A claim binds at once only to a volume that is available already (facts/kubernetes#volume-before-claim)."""
        result = super().verify(change, context)
        phase = value_at(context.get(change.ref).object, "status.phase")
        if change.after is None or not result.passes or phase in ("Available", "Bound"):
            return result
        return not_yet(f"phase {phase}", watch=Ref("source", change.ref.kind, change.ref.namespace, ""), waits_for="the binder")

    def _volume(self, context: Context) -> Volume:
        for volume in context.inventory.folders if context.inventory is not None else ():
            if (volume.namespace, volume.folder) == (self.namespace, self.folder):
                return volume
        raise Blocked(f"the app has no folder {self.folder}")

    def _refuse_foreign(self, observed: Observation, context: Context) -> None:
        if observed.object is not None and not value_at(observed.object, MADE_BY_FIELD):
            raise Blocked(f"{self.ref(context)} exists already, and the folder {self.folder} needs that name", why="`migrate` has not created it")


@dataclass(frozen=True)
class MakeFolderClaim(MakeFolderVolume):
    """Creates the claim for that volume. It has the name of the claim on Talos, so a definition of the app that names it works on both."""

    kind: ClassVar[str] = "folder-claim"

    def ref(self, context: Context) -> Ref:
        return Ref("source", "PersistentVolumeClaim", self.namespace, self._volume(context).claim)

    def desired(self, observed: Observation, context: Context) -> Fields:
        self._refuse_foreign(observed, context)
        volume = self._volume(context)
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": volume.size}}, "volumeName": volume.volume}
        return {MADE_BY_FIELD: context.key, **flatten({**spec, **_default_class(context)}, "spec")}

    def undo_to_send(self, undo: Change, observed: Observation, context: Context) -> Change:
        """Git can name the claim by now, and K3s' GitOps can have applied that."""
        for member in context.inventory.members if context.inventory is not None else ():
            workload = context.get(member.ref("source")).object if member.namespace == self.namespace else None
            if any(undo.ref.name in claims for claims in claims_of_pods(member.kind, workload, member.replicas)):
                what = f"{member.kind} {member.name} on K3s mounts claim {undo.ref.name}, which this rollback deletes"
                raise Blocked(what, why=f"let it mount the folder {self.folder} with hostPath again")
        return undo


@dataclass(frozen=True)
class MountClaims(TargetWorkloadStep):
    """Lets a stopped workload on Talos mount the claims in place of the folders, if GitOps has created it as it is on K3s."""

    kind: ClassVar[str] = "mount-claims"

    def desired(self, observed: Observation, context: Context) -> Fields:
        path = f"{WORKLOADS[self.workload].template}.spec.volumes"
        volumes = value_at(observed.object, path) or []
        wanted = with_claims(volumes, self.namespace, context.inventory)
        return {} if wanted == volumes else {path: wanted}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """A rollback deletes the workload."""
        return ()


def _default_class(context: Context) -> dict[str, str]:
    """An export is restored on trial to a new claim of the same class, so it has to be one that creates volumes."""
    classes = [found["metadata"]["name"] for found in context.list("source", "StorageClass") if is_default_class(found)]
    return {"storageClassName": min(classes)} if classes else {}
