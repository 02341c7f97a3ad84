"""The steps with which releases up to 0.4.0 gave Helm, and no other deployer, the fields of a copy. `ReturnFields` has replaced them."""

from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate.apps.copies.copying import CopyObject, StepOnTalos
from portkey_migrate.apps.platform.charts.passwords import SeedForChart, was_restored
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.managed_fields import MANAGERS
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.errors import NotServed, Unreachable
from portkey_migrate.core.model import Change, Fields, Observation, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.steps import OnRollback, Retry, Sharing
from portkey_migrate.core.titles import COPIES_SETTINGS

_GIVEN = annotation_path("portkey-migrate.io/given-to-helm")
#: Helm sets this label on each object. If no field had a manager, the next apply would give all of them to `before-first-apply`.
_OWN_LABEL: Mapping[str, Any] = {"f:metadata": {"f:labels": {"f:app.kubernetes.io/managed-by": {}}}}


class GiveToHelm(StepOnTalos):
    """Lets Helm manage the fields of an object on Talos that it manages on K3s, and `migrate` none. It changes no value of the app.

    Helm refuses to change the fields of another manager (facts/kubernetes#field-managers).
    """

    kind = "give-to-helm"
    name_format = "{kind}:target/{object_kind}/{namespace}/{object}"
    #: A rollback deletes the object, or leaves it prepared.
    on_rollback = OnRollback.NOTHING
    sharing = Sharing.IN_TURNS
    retry = Retry.IN_PARTS  # another app with this object can have written its own key meanwhile

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        """The server rewrites the list of managers, so an annotation shows that it was sent."""
        return None if observed.object is None else {_GIVEN: context.key}

    def sent_only(self, context: Context) -> Fields:
        copy = context.get(self.ref(context)).object or {}
        others = [entry for entry in value_at(copy, MANAGERS) or [] if entry.get("manager") not in ("helm", "portkey-migrate")]
        # After an upgrade on Talos, Helm's own entry there is the newer one.
        of_helm = _entries_of_helm(copy) or _entries_of_helm(self._on_k3s(context))
        label = {"manager": "helm", "operation": "Apply", "apiVersion": copy.get("apiVersion"), "fieldsType": "FieldsV1", "fieldsV1": _OWN_LABEL}
        return {MANAGERS: [*(of_helm or [label]), *others]}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after == {}:
            return ok("it keeps its managers")
        return ok("Helm manages its fields" if change.after else "it is not on Talos")

    def _on_k3s(self, context: Context) -> Mapping[str, Any]:
        try:
            return context.get(self._original).object or {}
        except NotServed:
            return {}
        except Unreachable as error:
            if error.is_outage:
                raise
            return {}


def _entries_of_helm(manifest: Mapping[str, Any]) -> Sequence[Mapping[str, Any]]:
    return [entry for entry in value_at(manifest, MANAGERS) or [] if entry.get("manager") == "helm"]


class GiveDefinitionToHelm(GiveToHelm):
    """Lets the chart that has a definition change the copy of it."""

    kind = "give-definition-to-helm"
    title = COPIES_SETTINGS
    sharing = Sharing.NONE

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        copy = context.changes.get(CopyObject(self.object_kind, self.namespace, self.object).name)
        return super().desired(observed, context) if observed.object is None or (copy is not None and copy.call == "create") else {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("Helm can change it")


class GiveSecretToHelm(GiveToHelm):
    """Lets Helm change a Secret that the step before has written."""

    kind = "give-secret-to-helm"
    name_format = "{kind}:target/{namespace}/{object}/{after}"
    sharing = Sharing.NONE
    after: str  # the kind of that step

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        is_ours = value_at(observed.object, MADE_BY_FIELD) and self.after == SeedForChart.kind
        if observed.object is None or is_ours or was_restored(self.namespace, self.object, context):
            wanted = super().desired(observed, context)
            return wanted and {path: f"{key}-{self.after}" for path, key in wanted.items()}
        return {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("Helm can change it")
