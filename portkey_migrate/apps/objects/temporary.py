"""Removes what the moves of apps have left on Talos for a rollback."""

from collections.abc import Sequence
from typing import ClassVar

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, fence_label, fence_stamp, lineage_of
from portkey_migrate.core.model import Fields, Observation, Ref, escape_key, value_at
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.core.titles import Title

#: In place of a kind: a label of a namespace.
LABEL = "label"


class RemoveTemporary(Step):
    """Deletes one temporary object of an app, or a label."""

    kind = "remove-temporary"
    name_format = "{kind}:{namespace}/{object_name}"
    title = Title("Remove temporary objects")
    #: Nothing can return to K3s any more.
    on_rollback = OnRollback.NOTHING
    verbs: ClassVar[tuple[str, ...]] = ("get", "delete")
    object_kind: str
    namespace: str
    object_name: str

    def ref(self, context: Context) -> Ref:
        if self.object_kind == LABEL:
            return Ref("target", "Namespace", "", self.namespace)
        return Ref("target", self.object_kind, self.namespace, self.object_name)

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [(verb, self.ref(context)) for verb in (Step.verbs if self.object_kind == LABEL else self.verbs)]

    def reason_to_leave(self, context: Context) -> str:
        """Days can pass before an interrupted removal continues, and somebody can have created another object of this name."""
        ref = self.ref(context)
        found = context.get(ref).object if self.object_kind != LABEL and ref.system in context.sides else None
        is_foreign = found is not None and lineage_of(value_at(found, MADE_BY_FIELD) or "") != lineage_of(context.key)
        return f"{ref} stays, because this migration has not created it" if is_foreign else ""

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        is_label = self.object_kind == LABEL and observed.object is not None
        return {f"metadata.labels.{escape_key(self.object_name)}": None} if is_label else None

    def sent_only(self, context: Context) -> Fields:
        """The stamp of a fence goes with its label."""
        if self.object_kind != LABEL:
            return {}
        stamp = fence_stamp(self.ref(context).system, self.object_name.removeprefix(fence_label("")))
        return {f"metadata.annotations.{escape_key(stamp)}": None}
