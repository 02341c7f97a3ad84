"""The steps with which a rollback gives K3s a Secret or a ConfigMap that has changed on Talos. The journal gets only digests of the values."""

from typing import ClassVar

from portkey_migrate.apps.copies.copying import copy_of, replacing
from portkey_migrate.apps.objects.state import RecordedStates, digest_of_values
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, MARK_FIELD
from portkey_migrate.core.model import CLUSTERS, Change, Fields, Observation, Ref
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.steps import OnRollback, Retry, Step
from portkey_migrate.core.titles import Title


class _OfSetting(Step):
    name_format = "{kind}:source/{key}"
    #: The values return after the last copy back, which nothing undoes once it is complete.
    on_rollback = OnRollback.NOTHING
    retry = Retry.RENEWED
    object_kind: str
    namespace: str
    object: str
    replaces: str  # the digest of the values that K3s had when the operator was asked

    @property
    def key(self) -> ObjectKey:
        return ObjectKey(self.object_kind, self.namespace, self.object)

    def reason_to_leave(self, context: Context) -> str:
        is_as_compared = digest_of_values(context.get(self.key.ref("source")).object) == self.replaces and context.exists(self.key.ref("target"))
        return "" if is_as_compared else f"{self.key} stays as it is: it was changed on K3s, or deleted on Talos, since the rollback began"


class KeepSetting(_OfSetting):
    """Copies a Secret or a ConfigMap of K3s to another name, before a rollback replaces its values."""

    kind = "keep-setting"
    verbs: ClassVar[tuple[str, ...]] = ("get", "create")

    def ref(self, context: Context) -> Ref:
        return Ref("source", self.object_kind, self.namespace, f"{self.object[:220].rstrip('.')}-before-{context.key}")

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        return copy_of(self.key.ref("source"), context)

    def verify(self, change: Change, context: Context) -> CheckResult:
        result, kept = super().verify(change, context), change.ref.name
        return ok(f"K3s keeps the earlier values of {self.key} in {kept}", leftover=kept) if result.passes else result


class CarrySetting(_OfSetting):
    """Gives a Secret or a ConfigMap of K3s the values that it has on Talos."""

    kind = "carry-setting"
    title = Title("Carry the settings back")

    def ref(self, context: Context) -> Ref:
        return self.key.ref("source")

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {MARK_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        return replacing(self.key, "target", context)

    def verify(self, change: Change, context: Context) -> CheckResult:
        """Later changes are compared with these values."""
        states = dict.fromkeys(CLUSTERS, {str(self.key): digest_of_values(context.get(change.ref).object)})  # noqa: RUF024 (never changed)
        return super().verify(change, context).having(details=RecordedStates(states))
