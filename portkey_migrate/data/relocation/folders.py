"""The old and the new folder of each volume. Each has a retained PersistentVolume and a claim of ours, in a namespace of the relocation.

So the Pods of the copy never use the app's claim, and meet none of its namespace's policies and quotas.
"""

import hashlib
from dataclasses import replace
from typing import ClassVar, Literal, NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, own_name
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Side, escape_key, flatten, value_at
from portkey_migrate.core.model.relocation import FOLDER_CLAIM, LocalVolume, Relocation
from portkey_migrate.core.model.results import CheckResult, not_yet
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.titles import Title
from portkey_migrate.data.relocation.discovery import relocation_of
from portkey_migrate.data.volumes.claims import CLAIM, POLICY
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.workloads.pod_security import ENFORCE
from portkey_migrate.systems.kube.volume_place import place_of

Age = Literal["old", "new"]

VOLUME = "PersistentVolume"
#: How the annotations of a volume begin that tell its provisioner where its folder is.
OF_PROVISIONER = ("pv.kubernetes.io/provisioned-by", "local.path.provisioner/")


class Folder(NamedTuple):
    """One of the two folders of a volume."""

    relocation: Relocation
    volume: LocalVolume
    age: Age

    @property
    def other(self) -> Folder:
        return self._replace(age="new" if self.age == "old" else "old")

    @property
    def machine(self) -> str:
        return self.volume.machine if self.age == "old" else self.relocation.machine_for(self.volume)

    @property
    def claim(self) -> Ref:
        name = FOLDER_CLAIM + own_name(f"{self.volume.namespace}.{self.volume.claim}")
        return Ref(self.relocation.side, CLAIM, namespace_of(self.relocation, self.age), name)

    @property
    def volume_of_app(self) -> Ref:
        return Ref(self.relocation.side, VOLUME, "", self.volume.name)

    def own_volume(self, context: Context) -> Object | None:
        """The PersistentVolume of our claim."""
        name = value_at(context.get(self.claim).object, "spec.volumeName")
        return context.get(Ref(self.relocation.side, VOLUME, "", name)).object if name else None

    def manifest(self, context: Context) -> Object | None:
        """Of a PersistentVolume that leads here; None while the new folder does not exist."""
        return self.volume.manifest if self.age == "old" else self.volume.old_files or self.own_volume(context)

    def place(self, context: Context) -> str:
        """MACHINE:PATH; "" while the new folder does not exist."""
        return place_of(self.manifest(context))

    def is_in_use(self, context: Context) -> bool:
        """Whether the app's volume leads here. The cluster says that, so an outdated journal cannot make a copy go the wrong way."""
        seen = context.get(self.volume_of_app)
        return seen.object is not None and not seen.deleting and place_of(seen.object) == self.place(context)


def namespace_of(relocation: Relocation, age: Age) -> str:
    return f"pm-{age}-{relocation.own_name}"


def old_volume_of(relocation: Relocation, volume: LocalVolume) -> str:
    """The name of the PersistentVolume for the old folder."""
    return f"pm-old-{hashlib.sha256(f'{relocation.own_name} {volume.label}'.encode()).hexdigest()[:16]}"


def has_its_volume(relocation: Relocation, volume: LocalVolume, context: Context) -> bool:
    """Whether the claim is still the one that was recorded. One that is created again gets another PersistentVolume."""
    claim = context.get(Ref(relocation.side, CLAIM, volume.namespace, volume.claim))
    return not claim.deleting and value_at(claim.object, "spec.volumeName") == volume.name


def path_on_node(place: str) -> str:
    """MACHINE:PATH in the words of a message."""
    machine, _, path = place.partition(":")
    return f"{path} on node {machine}"


class OfRelocation(Step):
    """A step of a relocation."""

    verbs: ClassVar[tuple[str, ...]] = ()  # `MakeOwnNamespace` names the calls of all


class OfFolder(OfRelocation):
    """A step for one folder."""

    name_format = "{kind}:{age}/{namespace}/{claim}"
    namespace: str
    claim: str
    age: Age

    def folder(self, context: Context) -> Folder:
        relocation = relocation_of(context)
        return Folder(relocation, relocation.volume(self.namespace, self.claim), self.age)


#: By verbs: the kinds that a relocation, its rollback and its end need them for.
_CALLS = {
    ("get", "list", "create", "patch", "delete"): ("Namespace", "Pod", VOLUME, CLAIM),
    ("get", "create", "delete"): ("Service", "ConfigMap", "Secret"),
    ("get", "create", "patch", "delete"): ("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"),
    ("get", "list", "annotate"): ("Deployment", "StatefulSet"),
    ("get", "list"): ("Node", "StorageClass"),
    ("list",): ("Service",),
    ("get-log",): ("Pod",),
}


class MakeOwnNamespace(Step):
    """Creates the namespace for the old or the new folders. The Pods of a copy run as root, which `baseline` permits."""

    kind = "relocation-namespace"
    name_format = "{kind}:{side}/{namespace}"
    title = Title("Prepare the directories", undo="Remove the helpers")
    verbs = ("get", "create")
    side: Side
    namespace: str

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Namespace", "", self.namespace)

    def possible_calls(self, context: Context) -> list[tuple[str, Ref]]:
        calls: list[tuple[str, Ref]] = []
        for verbs, kinds in _CALLS.items():
            for kind in kinds:
                calls += ((verb, Ref(self.side, kind, "", "")) for verb in verbs)
        return calls

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is not None:
            raise Blocked(f"namespace {self.namespace} exists already", why="this task has not created it. Give the task another name")
        return {MADE_BY_FIELD: context.key, f"metadata.labels.{escape_key(ENFORCE)}": "baseline"}


class _MakeForFolder(OfFolder):
    """Creates an object of ours through which a copy reaches a folder."""

    title = Title("Prepare the directories", undo="Remove the helpers")

    verbs = ("create",)

    def possible_calls(self, context: Context) -> list[tuple[str, Ref]]:
        return []

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MADE_BY_FIELD: context.key}


class ReachOldFolder(_MakeForFolder):
    """Creates a second volume for the old folder. It names the provisioner, which removes the folder when `migrate finish` allows that."""

    kind = "old-folder-volume"

    def ref(self, context: Context) -> Ref:
        folder = self.folder(context)
        return Ref(folder.relocation.side, VOLUME, "", old_volume_of(folder.relocation, folder.volume))

    def sent_only(self, context: Context) -> Fields:
        folder = self.folder(context)
        spec = {**folder.volume.manifest["spec"], "accessModes": ["ReadWriteOnce"]}
        spec["claimRef"] = {"apiVersion": "v1", "kind": CLAIM, "namespace": folder.claim.namespace, "name": folder.claim.name}
        if "hostPath" in spec:  # the kubelet would create a missing folder, and the copy would be empty
            spec["hostPath"] = {**spec["hostPath"], "type": "Directory"}
        annotations = folder.volume.manifest["metadata"].get("annotations", {})
        kept = {key: value for key, value in annotations.items() if key.startswith(OF_PROVISIONER)}
        return {**flatten(kept, "metadata.annotations"), **flatten(spec, "spec"), POLICY: "Retain"}

    def verify(self, change: Change, context: Context) -> CheckResult:
        """A claim that is older than its volume would wait for the binder's next round (facts/kubernetes#volume-before-claim)."""
        if change.after is not None and value_at(context.get(change.ref).object, "status.phase") not in ("Available", "Bound"):
            return not_yet("the PV is not available yet", replace(change.ref, name=""), "the binder to see the PV")
        return super().verify(change, context)


class ClaimFolder(_MakeForFolder):
    """Creates our claim for a folder. The new one gets its volume with the receiver of the copy. The claim ends with its namespace."""

    kind = "claim-folder"
    on_rollback = OnRollback.NOTHING

    def ref(self, context: Context) -> Ref:
        return self.folder(context).claim

    def sent_only(self, context: Context) -> Fields:
        folder = self.folder(context)
        of_volume = folder.volume.manifest["spec"]
        spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": of_volume["storageClassName"], "resources": {"requests": of_volume["capacity"]}}
        if self.age == "old":
            spec["volumeName"] = old_volume_of(folder.relocation, folder.volume)
        return flatten(spec, "spec")


class RetainNewFolder(OfFolder):
    """Retains the volume that the provisioner has made, so that the new folder outlives our claim."""

    kind = "retain-new-folder"
    on_rollback = OnRollback.NOTHING

    def ref(self, context: Context) -> Ref:
        folder = self.folder(context)
        volume = folder.own_volume(context)
        return Ref(folder.relocation.side, VOLUME, "", volume["metadata"]["name"] if volume else f"of-{folder.claim.name}")

    def desired(self, observed: Observation, context: Context) -> Fields:
        if not place_of(observed.object).startswith(f"{self.folder(context).machine}:"):
            raise Blocked(f"PVC {self.namespace}/{self.claim} has no new directory on {self.folder(context).machine} yet")
        return {POLICY: "Retain", MADE_BY_FIELD: context.key}
