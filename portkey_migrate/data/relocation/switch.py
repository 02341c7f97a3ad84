"""Lets the app's own volume lead to the other folder. Its claim keeps its uid and its `spec`, so neither Git nor Helm sees a change."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MARK_FIELD
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import OnRollback, Retry
from portkey_migrate.core.titles import Title
from portkey_migrate.data.relocation.folders import OF_PROVISIONER, Folder, OfFolder
from portkey_migrate.data.volumes.claims import CLAIM, POLICY
from portkey_migrate.systems.kube import volume_place


class SwitchVolume(OfFolder):
    """Replaces the app's PersistentVolume by an equal one for this folder. The provisioner later deletes the folder that the volume names."""

    kind = "switch-volume"
    title = Title("Switch the volumes")
    batch = kind
    required_checks = ("claims-keep-their-volumes",)  # the provisioner deletes the folder of a volume whose claim is gone
    retry = Retry.IN_PARTS
    on_rollback = OnRollback.NOTHING

    @property
    def takes_back(self) -> str:
        return replace(self, age="new").name if self.age == "old" else ""

    def ref(self, context: Context) -> Ref:
        return replace(self.folder(context).volume_of_app, kind=volume_place.KIND)

    def desired(self, observed: Observation, context: Context) -> Fields:
        manifest = _manifest(self.folder(context), context)
        return {volume_place.PLACE: volume_place.place_of(manifest), volume_place.POLICY: value_at(manifest, POLICY)}

    def sent_only(self, context: Context) -> Fields:
        folder = self.folder(context)
        return {volume_place.MANIFEST: _manifest(folder, context), volume_place.LEAVES: folder.other.place(context)}

    def verify(self, change: Change, context: Context) -> CheckResult:
        volume = self.folder(context).volume_of_app
        if change.is_noop or value_at(context.get(volume).object, "status.phase") == "Bound":
            return super().verify(change, context)
        return not_yet(f"PV {volume.name} is not bound yet", replace(volume, name=""), "the binder to see the PV")


def _manifest(folder: Folder, context: Context) -> Mapping[str, Any]:
    """The kind of the folder stays, because the kubelet applies `fsGroup` only to a `local` one."""
    original = folder.volume.manifest
    if folder.age == "old":
        return original
    made = folder.manifest(context)
    if made is None:
        raise Blocked(f"the new directory of PVC {folder.volume.label} does not exist yet")
    kind = "local" if "local" in original["spec"] else "hostPath"
    source = {**original["spec"][kind], "path": volume_place.place_of(made).partition(":")[2]}
    annotations = {key: value for key, value in original["metadata"].get("annotations", {}).items() if not key.startswith(OF_PROVISIONER)}
    annotations |= {key: value for key, value in made["metadata"].get("annotations", {}).items() if key.startswith(OF_PROVISIONER)}
    spec = {**original["spec"], kind: source, "nodeAffinity": made["spec"]["nodeAffinity"]}
    return {"metadata": {**original["metadata"], "annotations": annotations}, "spec": spec}


class BindAgain(OfFolder):
    """Annotates a claim that has lost its volume for a moment. The binder would see it only in its next round, up to 15 s later."""

    kind = "bind-again"
    title = Title("Switch the volumes")
    batch = kind
    on_rollback = OnRollback.NOTHING

    def ref(self, context: Context) -> Ref:
        return Ref(self.folder(context).relocation.side, CLAIM, self.namespace, self.claim)

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is None or observed.deleting:
            raise Blocked(f"PVC {self.namespace}/{self.claim} was deleted")
        return {MARK_FIELD: context.key} if context.migration.is_down() or _is_lost(observed) else {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if _is_lost(context.get(change.ref)):
            return not_yet(f"PVC {self.namespace}/{self.claim} is not bound yet", replace(change.ref, name=""), "the binder to bind the PVC")
        return ok("bound to its PV")


def _is_lost(claim: Observation) -> bool:
    return bool(value_at(claim.object, "status.phase") != "Bound")
