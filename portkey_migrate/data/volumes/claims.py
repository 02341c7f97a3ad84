"""Volumes: gives the target a PersistentVolume and a claim for the same data. No node uses the data before a Pod starts.

The volume is created before its claim. Then they bind in 0.07 s; in the other order it can take 30 s (facts/kubernetes#volume-before-claim).

The checks see that an app keeps its claims while it is scaled to 0, and starts again on the volumes that it had.
"""

import json
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, ClassVar

from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, is_default_class
from portkey_migrate.core.cluster.workloads import is_stateful_set
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Fix, Fixes
from portkey_migrate.core.model import CLUSTERS, Change, Fields, Observation, Ref, Volume, escape_key, flatten, value_at
from portkey_migrate.core.model.hardware import DataDisk
from portkey_migrate.core.model.results import CheckResult, block, first_problem, not_yet, ok
from portkey_migrate.core.steps import Sharing, Step, inventory_of
from portkey_migrate.core.titles import CREATES_OBJECTS
from portkey_migrate.inspection.nodes.node_liveness import claims_of, nodes_of
from portkey_migrate.inspection.objects.metadata import carried_metadata
from portkey_migrate.inspection.platform.provided import task_for_class
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.talos.existing_volumes import mount_point

CLAIM, CLASS, POLICY = "PersistentVolumeClaim", "storageClassName", "spec.persistentVolumeReclaimPolicy"
#: Fields of a claim that would give its copy a volume of K3s, or fill it with an old backup.
NOT_COPIED = ("volumeName", "selector", "dataSource", "dataSourceRef")
#: Annotations that make a volume a dynamically provisioned one.
_PROVISIONED = ("pv.kubernetes.io/provisioned-by", "volume.kubernetes.io/provisioner-deletion-secret-")
#: Fields of the source's volume that do not fit the target's.
_NOT_CARRIED = ("claimRef", "persistentVolumeReclaimPolicy", "nodeAffinity")


def _volume(context: Context, claim: str) -> Volume:
    for volume in context.inventory.volumes if context.inventory is not None else ():
        if volume.label == claim:
            return volume
    raise Blocked(f"K3s has no PVC {claim} of this app")


class Retain(Step):
    """Sets the reclaim policy Retain on the source's PersistentVolume, so that deleting its claim does not delete the image."""

    kind = "retain"
    name_format = "retain:source/{claim}"
    title = CREATES_OBJECTS
    sharing = Sharing.WITH_APPS
    claim: str  # its `Volume.label`

    def ref(self, context: Context) -> Ref:
        return Ref("source", "PersistentVolume", "", _volume(context, self.claim).volume)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {POLICY: "Retain"}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Only for this volume: setting `Delete` on a new volume of the same name could delete its image."""
        return (replace(change.inverse, uid=context.get(change.ref).uid),)


class ReservedVolume(Step):
    """Creates a retained PersistentVolume for one claim, and waits until that can bind."""

    title = CREATES_OBJECTS

    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")

    def reserved_for(self, volume: Volume, context: Context) -> Fields:
        claim = {"apiVersion": "v1", "kind": CLAIM, "namespace": volume.namespace, "name": volume.claim}
        return {POLICY: "Retain", **flatten(claim, "spec.claimRef"), MADE_BY_FIELD: context.key}

    def verify(self, change: Change, context: Context) -> CheckResult:
        observed = context.get(change.ref)
        if change.after is None or change.compare(observed) != "after":
            return super().verify(change, context)
        if (phase := value_at(observed.object, "status.phase")) in ("Available", "Bound"):
            return ok(phase)
        return not_yet(f"phase {phase}", watch=replace(change.ref, name=""), waits_for="the binder to see the PV")


class MakeVolume(ReservedVolume):
    """Copies the source's PersistentVolume to the target and reserves it for the app's claim.

    It stays a dynamically provisioned volume, since a static one cannot be resized or have snapshots (facts/ceph#copy-the-dynamic-volume).
    """

    kind = "volume"
    name_format = "volume:target/{claim}"
    sharing = Sharing.WITH_APPS
    claim: str  # its `Volume.label`

    def ref(self, context: Context) -> Ref:
        return Ref("target", "PersistentVolume", "", _volume(context, self.claim).volume)

    def desired(self, observed: Observation, context: Context) -> Fields:
        volume = _volume(context, self.claim)
        original = context.get(Ref("source", "PersistentVolume", "", volume.volume)).object
        if original is None:
            raise Blocked(f"PersistentVolume {volume.volume} is not on K3s", check="volume-is-retained")
        spec = {key: value for key, value in original["spec"].items() if key not in _NOT_CARRIED}
        own = _on_disk(volume.disk, volume.path_on_disk, spec) if volume.disk else _annotations(original, *_PROVISIONED)
        return {**flatten(spec, "spec"), **own, **self.reserved_for(volume, context)}

    def sent_only(self, context: Context) -> Fields:
        return _metadata_on_k3s(self.ref(context), context)


class MakeClaim(Step):
    """Creates the same claim as on the source, with the name of its volume.

    Most fields of a claim cannot be changed later, so Argo CD must find no difference (facts/kubernetes#fields-that-cannot-change).
    """

    kind = "claim"
    name_format = "claim:target/{claim}"
    title = CREATES_OBJECTS
    sharing = Sharing.WITH_APPS
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")
    claim: str  # its `Volume.label`

    @property
    def batch(self) -> str:
        """Each claim can need the binder's next full pass (facts/kubernetes#volume-before-claim)."""
        return "claims"

    def ref(self, context: Context) -> Ref:
        volume = _volume(context, self.claim)
        return Ref("target", "PersistentVolumeClaim", volume.namespace, volume.claim)

    def desired(self, observed: Observation, context: Context) -> Fields:
        volume = _volume(context, self.claim)
        original = context.get(Ref("source", "PersistentVolumeClaim", volume.namespace, volume.claim)).object
        if original is None:
            raise Blocked(f"PVC {volume.namespace}/{volume.claim} is not on K3s", check="claim-is-bound")
        return {**flatten(original["spec"], "spec"), "spec.volumeName": volume.volume, MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        return _metadata_on_k3s(self.ref(context), context)

    def verify(self, change: Change, context: Context) -> CheckResult:
        observed, watch = context.get(change.ref), replace(change.ref, name="")
        if change.after is None or change.compare(observed) != "after":
            return super().verify(change, context)
        if value_at(observed.object, "status.phase") != "Bound":
            return not_yet(f"phase {value_at(observed.object, 'status.phase')}", watch=watch, waits_for="the binder to bind the PVC")
        holder = context.get(Ref("target", "PersistentVolume", "", str(value_at(observed.object, "spec.volumeName")))).object
        is_own = value_at(holder, "spec.claimRef.uid") == observed.uid
        return ok("bound to its own PV") if is_own else not_yet("the PV is bound to another PVC", watch=watch)


def spec_of_copy(original: Mapping[str, Any], volume: Volume, context: Context) -> dict[str, Any]:
    """The specification of the claim on Talos into which a volume is copied. A Talos that does not exist yet is expected to get the class."""
    spec = {key: value for key, value in original["spec"].items() if key not in NOT_COPIED}
    wanted = volume.target_class or ("" if volume.folder else spec.get(CLASS))
    classes = sorted(found["metadata"]["name"] for found in context.list("target", "StorageClass")) if context.has_target else [wanted]
    classes += [wanted] if task_for_class(context, "StorageClass", wanted or "") else []
    if volume.target_class and wanted not in classes:
        what = f"the plan names the StorageClass {wanted} for PVC {volume.namespace}/{volume.claim}, which Talos does not have"
        raise Blocked(what, why=f"Talos has: {', '.join(map(str, classes)) or 'none'}")
    spec.pop(CLASS, None)
    if wanted and wanted in classes and (volume.target_class or _has_volumes(wanted, context)):
        spec[CLASS] = wanted
    if volume.target_size:
        spec["resources"] = {"requests": {"storage": volume.target_size}}
    modes = set(spec.get("accessModes") or ())
    if modes - {"ReadWriteOnce"} and (modes == {"ReadOnlyMany"} or _is_local_path(spec.get(CLASS), context)):
        pods = [pod for pod in context.list("source", "Pod", volume.namespace) if volume.claim in claims_of(pod) and is_ready(pod)]
        if len(nodes_of(pods)) > 1 and not volume.target_class:
            what = f"Pods on several nodes use PVC {volume.namespace}/{volume.claim}, and its copy on Talos would be for one node"
            raise Blocked(what, why="name its `storage-class` in phases/apps.yaml. With local-path, all these Pods have to fit on one node")
        spec["accessModes"] = ["ReadWriteOnce"]  # the copy has to write, and local-path provides no volume for several nodes
    return spec


def _is_local_path(name: str | None, context: Context) -> bool:
    classes = context.list("target", "StorageClass") if context.has_target else ()
    return any("local-path" in found["provisioner"] for found in classes if (found["metadata"]["name"] == name if name else is_default_class(found)))


def _has_volumes(storage_class: str, context: Context) -> bool:
    """A class without a provisioner has only the volumes that somebody has made for it on Talos."""
    provisioners = {found["metadata"]["name"]: found.get("provisioner") for found in context.list(context.sides[-1], "StorageClass")}
    if provisioners.get(storage_class) != "kubernetes.io/no-provisioner":
        return True
    return context.has_target and any(volume["spec"].get(CLASS) == storage_class for volume in context.list("target", "PersistentVolume"))


def _on_disk(disk: DataDisk, folder: str, spec: Mapping[str, Any]) -> Fields:
    """The path exists only while the disk is mounted, so no Pod starts without it. The kind stays: the kubelet applies `fsGroup` only to `local`."""
    path, on_node = f"{mount_point(disk.uuid)}/{folder}", {"key": "kubernetes.io/hostname", "operator": "In", "values": [disk.target_node]}
    source = {"spec.local.path": path} if "local" in spec else {"spec.hostPath.path": path, "spec.hostPath.type": "Directory"}
    return {**source, "spec.nodeAffinity.required.nodeSelectorTerms": [{"matchExpressions": [on_node]}]}


def _metadata_on_k3s(copy: Ref, context: Context) -> Fields:
    original = context.get(replace(copy, system="source")).object
    return {} if original is None else carried_metadata(original)


def _annotations(original: Mapping[str, Any], *prefixes: str) -> Fields:
    annotations = original["metadata"].get("annotations", {}).items()
    return {f"metadata.annotations.{escape_key(key)}": value for key, value in annotations if key.startswith(prefixes)}


# ---- checks ----

_RETENTION = "persistentVolumeClaimRetentionPolicy"
_RETAIN = {"whenScaled": "Retain", "whenDeleted": "Retain"}
#: Annotation of a claim on K3s. Its value is the recorded volume, in place of which the operator accepts the claim's own.
REPLACES = "portkey-migrate.io/replaces"
_CASE = "test_claims.py::test_statefulset_never_loses_its_claim"


@check(data=WITH_DATA, real_case=_CASE, needs_target=False, sources="facts/kubernetes#claims-of-a-statefulset")
def statefulsets_keep_their_claims(context: Context) -> CheckResult:
    """No StatefulSet of the app deletes its PVCs when it is scaled to 0 or deleted. A move and its rollback do both."""
    members = [member for member in inventory_of(context).members if is_stateful_set(member.kind)]
    for side in ("target",) if context.rolling_back else context.sides:  # a rollback stops nothing on K3s
        for member in members:
            spec = value_at(context.get(member.ref(side)).object, "spec") or {}
            deletes = [when for when in _RETAIN if value_at(spec, f"{_RETENTION}.{when}") == "Delete"]
            if deletes and (spec.get("volumeClaimTemplates") or value_at(spec, "storage.volumeClaimTemplate")):
                patch = ["patch", member.kind.lower(), member.name, "--type=merge", "-p", json.dumps({"spec": {_RETENTION: _RETAIN}})]
                fix: Fixes = [
                    "set Retain where the app is defined (Git, or the values of its chart), or:",
                    Fix(to_copy=KUBECTL.line(context, side, member.namespace, *patch)),
                ]
                kind = member.kind.partition(".")[0]
                what = f"{kind} {member.name} on {CLUSTERS[side]} would delete its PVCs: its {_RETENTION} has {deletes[0]}: Delete"
                return block(what, fix, value="Delete", threshold="Retain", cluster=side)
    return ok("no StatefulSet deletes its PVCs", cluster="both")


@check(real_case=_CASE, reads=("source",), sources="facts/kubernetes#claims-of-a-statefulset")
def claims_have_their_volumes(context: Context) -> CheckResult:
    """Each PVC of the app on K3s still has the PV that it had before the move, so the app does not start on an empty one."""
    results = (_has_its_volume(context, volume) for volume in inventory_of(context).volumes)
    return first_problem(results, none=ok("the app has no PVC", cluster="source"))


def volume_in_use(context: Context, volume: Volume) -> str:
    """The PersistentVolume on which the app starts on K3s: the recorded one, unless the operator has accepted another."""
    return _wanted_volume(context.get(Ref("source", "PersistentVolumeClaim", volume.namespace, volume.claim)).object, volume)


def _wanted_volume(claim: Mapping[str, Any] | None, volume: Volume) -> str:
    is_accepted = value_at(claim, f"metadata.annotations.{escape_key(REPLACES)}") == volume.volume
    return str(value_at(claim, "spec.volumeName") or volume.volume) if is_accepted else volume.volume


def _has_its_volume(context: Context, volume: Volume) -> CheckResult:
    claim = context.get(Ref("source", "PersistentVolumeClaim", volume.namespace, volume.claim))
    bound_to = value_at(claim.object, "spec.volumeName")
    is_lost = value_at(claim.object, "status.phase") == "Lost"
    if not claim.deleting and not is_lost and bound_to == _wanted_volume(claim.object, volume):
        return ok("each PVC has its PV", cluster="source")
    if claim.object is None or claim.deleting:
        problem = "is being deleted" if claim.deleting else "was deleted"
    else:
        problem = "has lost its PV" if is_lost else f"has the PV {bound_to}" if bound_to else "has no PV"
    accept = Fix(to_copy=KUBECTL.line(context, "source", volume.namespace, "annotate", "pvc", volume.claim, f"{REPLACES}={volume.volume}"))
    other_volume = "to start the app on another volume, create the PVC, put the data into it, and confirm:"
    fix: Fixes = [other_volume, accept]
    state = "no longer exists"
    if context.get(Ref("source", "PersistentVolume", "", volume.volume)).object is not None:
        patch = ["patch", "pv", volume.volume, "--type=merge", "-p", '{"spec":{"claimRef":{"uid":null}}}']
        release = Fix(to_copy=KUBECTL.line(context, "source", "", *patch))
        fix = [f"create the PVC again with `volumeName: {volume.volume}`, and let it bind:", release, f"or {other_volume}", accept]
        state = "still exists"
    what = f"PVC {volume.namespace}/{volume.claim} on K3s {problem}. Its PV {volume.volume} {state}"
    return block(what, fix, value=bound_to or "none", threshold=volume.volume, cluster="source")
