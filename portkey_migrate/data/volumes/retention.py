"""Retains each volume that a move fills on Talos, so that its data outlives a deleted claim. The volume remembers its own policy."""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import is_owned
from portkey_migrate.core.model import Change, Fields, Observation, Ref, escape_key, value_at
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.titles import Title
from portkey_migrate.data.volumes.claims import CLAIM, POLICY

OWN_POLICY = f"metadata.annotations.{escape_key('portkey-migrate.io/reclaim-policy')}"


class ProtectCopy(Step):
    """Patches a claim on Talos or its volume."""

    on_rollback = OnRollback.NOTHING
    patched_kind: ClassVar[str]
    namespace: str
    claim: str

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [(verb, Ref("target", self.patched_kind, "", "")) for verb in self.verbs]

    def first_change(self, observed: Observation, context: Context) -> Change:
        if observed.object is None or observed.deleting:
            return Change(self.ref(context), None, None)
        return super().first_change(observed, context)

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("nothing has to change") if change.is_noop else super().verify(change, context)


class RetainCopy(ProtectCopy):
    """Gives the volume of a claim on Talos the reclaim policy Retain."""

    kind = "retain-copy"
    name_format = "{kind}:target/{namespace}/{label}"
    patched_kind = "PersistentVolume"
    position: int = 0  # from 1, if `claim` names a cluster of CloudNativePG, which chooses the names of its claims

    @property
    def label(self) -> str:
        return f"{self.claim}/{self.position}" if self.position else self.claim

    def ref(self, context: Context) -> Ref:
        """The volume that was filled, also if its claim has another one by now."""
        if not self.position and (retained := self.recorded(context.changes)) is not None:
            return retained.ref
        claims = context.list("target", CLAIM, self.namespace) if context.has_target else ()
        own = (claim for claim in claims if (is_owned(claim, "Cluster", self.claim) if self.position else claim["metadata"]["name"] == self.claim))
        volumes = dict(enumerate((value_at(claim, "spec.volumeName") for claim in own), 1))
        return Ref("target", self.patched_kind, "", volumes.get(self.position or 1) or f"of-claim-{self.claim}")

    def desired(self, observed: Observation, context: Context) -> Fields:
        policy = value_at(observed.object, POLICY)
        return {} if policy == "Retain" else {POLICY: "Retain", OWN_POLICY: policy}

    def recorded(self, changes: Mapping[str, Change]) -> Change | None:
        """The change with which this move has retained the volume."""
        change = changes.get(RetainCopy(self.namespace, self.claim, self.position).name)
        return None if change is None or change.after is None else change


class ReleaseCopy(RetainCopy):
    """In a rollback, gives a volume its own policy back, so that it ends with its claim.

    It is no undo, because a volume that has lost its PVC stays retained if Talos has written to it.
    """

    kind = "release-copy"
    verbs = ()  # those of `RetainCopy`
    needs_target = True

    def desired(self, observed: Observation, context: Context) -> Fields:
        is_last_copy = context.migration.target_has_writes() and not has_its_claim(observed.object, context)
        return {} if is_last_copy else _own_policy(observed)

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return any(name.startswith("copy-first:") for name in recorded_changes)

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        retained = self.recorded(recorded_changes)
        return retained.inverse if retained is not None and retained.after else None


class RestorePolicy(Step):
    """At the end of the migration, gives a volume its own policy back, unless that would delete it."""

    kind = "restore-reclaim-policy"
    name_format = "{kind}:target/{volume}"
    title = Title("Restore the reclaim policies")
    on_rollback = OnRollback.NOTHING
    volume: str

    def ref(self, context: Context) -> Ref:
        return Ref("target", "PersistentVolume", "", self.volume)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else _own_policy(observed)

    def reason_to_leave(self, context: Context) -> str:
        return "" if has_its_claim(context.get(self.ref(context)).object, context) else f"PV {self.volume} has no PVC, so it stays retained"


def has_its_claim(volume: Mapping[str, Any] | None, context: Context) -> bool:
    """Whether the claim of a volume of Talos stays. The phase Bound does not show that: a deleted claim waits for its Pod."""
    holder = value_at(volume, "spec.claimRef") or {}
    claim = context.get(Ref("target", CLAIM, holder["namespace"], holder["name"])) if holder else Observation(None)
    return claim.object is not None and not claim.deleting and claim.uid == holder.get("uid")


def _own_policy(volume: Observation) -> Fields:
    policy = value_at(volume.object, OWN_POLICY)
    return {POLICY: policy, OWN_POLICY: None} if policy else {}
