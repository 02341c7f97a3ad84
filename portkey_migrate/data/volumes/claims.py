"""Volumes: gives the target a PersistentVolume and a claim for the same data. No node uses the data before a Pod starts.

The volume is created before its claim. Then they bind in 0.07 s; in the other order it can take 30 s (facts/kubernetes#volume-before-claim).
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, ClassVar

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Volume, escape_key, flatten, value_at
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import Step

_POLICY = "spec.persistentVolumeReclaimPolicy"
#: Annotations that make a volume a dynamically provisioned one.
_PROVISIONED = ("pv.kubernetes.io/provisioned-by", "volume.kubernetes.io/provisioner-deletion-secret-")
#: Fields of the source's volume that do not fit the target's.
_NOT_CARRIED = ("claimRef", "persistentVolumeReclaimPolicy", "nodeAffinity")


def _volume(context: Context, claim: str) -> Volume:
    for volume in context.inventory.volumes if context.inventory is not None else ():
        if volume.label == claim:
            return volume
    raise Blocked(f"the source has no claim {claim} of this app")


@dataclass(frozen=True)
class Retain(Step):
    """Sets the reclaim policy Retain on the source's PersistentVolume, so that deleting its claim does not delete the image."""

    kind: ClassVar[str] = "retain"
    shared: ClassVar[bool] = True
    claim: str  # its `Volume.label`

    @property
    def name(self) -> str:
        return f"retain:source/{self.claim}"

    def ref(self, context: Context) -> Ref:
        return Ref("source", "PersistentVolume", "", _volume(context, self.claim).volume)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {_POLICY: "Retain"}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Only for this volume: setting `Delete` on a new volume of the same name could delete its image."""
        return (replace(change.inverse, uid=context.get(change.ref).uid),)


@dataclass(frozen=True)
class MakeVolume(Step):
    """Copies the source's PersistentVolume to the target and reserves it for the app's claim.

    It stays a dynamically provisioned volume, since a static one cannot be resized or have snapshots (facts/ceph#copy-the-dynamic-volume).
    """

    kind: ClassVar[str] = "volume"
    shared: ClassVar[bool] = True
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")
    claim: str  # its `Volume.label`

    @property
    def name(self) -> str:
        return f"volume:target/{self.claim}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", "PersistentVolume", "", _volume(context, self.claim).volume)

    def desired(self, observed: Observation, context: Context) -> Fields:
        volume = _volume(context, self.claim)
        original = context.get(Ref("source", "PersistentVolume", "", volume.volume)).object
        if original is None:
            raise Blocked(f"PersistentVolume {volume.volume} is not on the source", check="volume-is-retained")
        spec = {key: value for key, value in original["spec"].items() if key not in _NOT_CARRIED}
        return {
            **flatten(spec, "spec"),
            **_dynamic(original),
            _POLICY: "Retain",
            "spec.claimRef.apiVersion": "v1",
            "spec.claimRef.kind": "PersistentVolumeClaim",
            "spec.claimRef.namespace": volume.namespace,
            "spec.claimRef.name": volume.claim,
            MADE_BY_FIELD: context.key,
        }

    def verify(self, change: Change, context: Context) -> CheckResult:
        observed = context.get(change.ref)
        if change.after is None or change.compare(observed) != "after":
            return super().verify(change, context)
        phase = value_at(observed.object, "status.phase")
        watch = Ref("target", "PersistentVolume", "", "")
        return (
            ok(f"{phase}", phase=phase)
            if phase in ("Available", "Bound")
            else not_yet(f"phase {phase}", watch=watch, waits_for="the binder to see the volume")
        )


@dataclass(frozen=True)
class MakeClaim(Step):
    """Creates the same claim as on the source, with the name of its volume.

    Most fields of a claim cannot be changed later, so Argo CD must find no difference (facts/kubernetes#fields-that-cannot-change).
    """

    kind: ClassVar[str] = "claim"
    shared: ClassVar[bool] = True
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "delete")
    claim: str  # its `Volume.label`

    @property
    def name(self) -> str:
        return f"claim:target/{self.claim}"

    def ref(self, context: Context) -> Ref:
        volume = _volume(context, self.claim)
        return Ref("target", "PersistentVolumeClaim", volume.namespace, volume.claim)

    def desired(self, observed: Observation, context: Context) -> Fields:
        volume = _volume(context, self.claim)
        original = context.get(Ref("source", "PersistentVolumeClaim", volume.namespace, volume.claim)).object
        if original is None:
            raise Blocked(f"claim {volume.namespace}/{volume.claim} is not on the source", check="claim-is-bound")
        return {**flatten(original["spec"], "spec"), "spec.volumeName": volume.volume, **_protected(original), MADE_BY_FIELD: context.key}

    def verify(self, change: Change, context: Context) -> CheckResult:
        observed = context.get(change.ref)
        if change.after is None or change.compare(observed) != "after":
            return super().verify(change, context)
        watch = Ref("target", "PersistentVolumeClaim", change.ref.namespace, "")
        if value_at(observed.object, "status.phase") != "Bound":
            return not_yet(f"phase {value_at(observed.object, 'status.phase')}", watch=watch, waits_for="the binder to bind the claim")
        holder = context.get(Ref("target", "PersistentVolume", "", str(value_at(observed.object, "spec.volumeName")))).object
        return (
            ok("bound to its own volume")
            if value_at(holder, "spec.claimRef.uid") == observed.uid
            else not_yet("the volume is bound to another claim", watch=watch)
        )


def _dynamic(original: Mapping[str, Any]) -> Fields:
    """The annotations that make it a dynamically provisioned volume."""
    annotations = original["metadata"].get("annotations", {}).items()
    return {f"metadata.annotations.{escape_key(key)}": value for key, value in annotations if key.startswith(_PROVISIONED)}


def _protected(original: Mapping[str, Any]) -> Fields:
    """The claim's sync options, which can protect it from being pruned by Argo CD."""
    key = "argocd.argoproj.io/sync-options"
    value = original["metadata"].get("annotations", {}).get(key)
    return {"metadata.annotations.argocd\\.argoproj\\.io/sync-options": value} if value else {}
