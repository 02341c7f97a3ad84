"""Gives the fields of a release's objects back to Helm, which refuses to change those of another manager (facts/kubernetes#field-managers)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import NotServed, Unreachable
from portkey_migrate.core.model import Change, Fields, Observation, Ref, escape_key, value_at
from portkey_migrate.core.model.results import CheckResult, ok, warn
from portkey_migrate.core.steps import Step

_MANAGERS = "metadata.managedFields"
_GIVEN = f"metadata.annotations.{escape_key('portkey-migrate.io/given-to-helm')}"
#: Helm sets this label on each object. If no field had a manager, the next apply would give all of them to `before-first-apply`.
_OWN_LABEL: Mapping[str, Any] = {"f:metadata": {"f:labels": {"f:app.kubernetes.io/managed-by": {}}}}


@dataclass(frozen=True)
class GiveToHelm(Step):
    """Lets Helm manage the fields of an object on Talos that it manages on K3s, and `migrate` none. It changes no value of the app."""

    kind: ClassVar[str] = "give-to-helm"
    verbs: ClassVar[tuple[str, ...]] = ("get",)  # without `patch` it warns
    exclusive: ClassVar[bool] = True
    repeats: ClassVar[bool] = True  # another app with this object can have written its own key meanwhile
    object_kind: str
    namespace: str
    object: str

    @property
    def name(self) -> str:
        return f"{self.kind}:target/{self.object_kind}/{self.namespace}/{self.object}"

    def ref(self, context: Context) -> Ref:
        return Ref("target", self.object_kind, self.namespace, self.object)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        """The server rewrites the list of managers, so an annotation shows that it was sent."""
        if observed.object is None:
            return None
        is_allowed = context.ask("target", "can-i", verb="patch", kind=self.object_kind, namespace=self.namespace)["allowed"]
        return {_GIVEN: context.key} if is_allowed else {}

    def sent_only(self, context: Context) -> Fields:
        copy = context.get(self.ref(context)).object or {}
        others = [entry for entry in value_at(copy, _MANAGERS) or [] if entry.get("manager") not in ("helm", "portkey-migrate")]
        # After an upgrade on Talos, Helm's own entry there is the newer one.
        of_helm = _entries_of_helm(copy) or _entries_of_helm(self._original(context))
        label = {"manager": "helm", "operation": "Apply", "apiVersion": copy.get("apiVersion"), "fieldsType": "FieldsV1", "fieldsV1": _OWN_LABEL}
        return {_MANAGERS: [*(of_helm or [label]), *others]}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """A rollback deletes the object, or leaves it prepared."""
        return ()

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after == {}:
            return warn(f"the first `helm upgrade` on Talos needs --force-conflicts: `migrate` may not patch {self.object_kind} {self.object}")
        return ok("Helm manages its fields" if change.after else "it is not on Talos")

    def _original(self, context: Context) -> Mapping[str, Any]:
        try:
            return context.get(Ref("source", self.object_kind, self.namespace, self.object)).object or {}
        except (Unreachable, NotServed):  # the app runs on Talos, and does not depend on K3s any more
            return {}


def _entries_of_helm(manifest: Mapping[str, Any]) -> Sequence[Mapping[str, Any]]:
    return [entry for entry in value_at(manifest, _MANAGERS) or [] if entry.get("manager") == "helm"]
