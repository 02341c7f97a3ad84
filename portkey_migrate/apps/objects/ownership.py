"""The steps that give an object back to whoever deploys it, after `migrate` has copied or changed it (docs/reference/workloads.md).

A deployer removes a field only if it has managed it alone, and most refuse to change a field of another manager (facts/kubernetes#field-managers).
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.managed_fields import MANAGERS, Entry, entries_of_others, has_fields_to_return, returned_managers
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import CLUSTERS, Change, Fields, Observation, Ref, Side, split_path, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.model.results import CheckResult, Details, ok, warn
from portkey_migrate.core.steps import OnRollback, Retry, Sharing, Step, WithoutChange, inventory_of
from portkey_migrate.inspection.assignment.deployers import deployer_of
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.objects.metadata import Until, carried_metadata, late_metadata
from portkey_migrate.systems.kube import kube_of, ownership, template

#: As `ReturnFields.like`: the fields get no manager, so whoever applies the object next has no conflict, and removes none of them.
NOBODY = ""
#: As a namespace: that of Argo CD, which can differ between the clusters.
IN_ARGO_CD = "(argocd)"
#: The field of an `Ownership`, and its value when no patch is needed.
_STATE = "manager"
_RETURNED = "deployer"
#: The observation of an object that needs no patch.
RETURNED = Observation({_STATE: _RETURNED})
_OBSTACLE = "obstacle"
_RECONCILE = annotation_path("kustomize.toolkit.fluxcd.io/reconcile")
#: The copy that an earlier release has made lacks these. Its password would be generated again when its manifest is applied.
_OF_THE_GENERATOR = annotation_path("secret-generator.v1.mittwald.de/")
_WITH_FIXED_SPEC = ("PersistentVolume", "PersistentVolumeClaim")


class _OfOwnership(Step):
    name_format = "{kind}:{side}/{object_kind}/{namespace}/{object}"
    on_rollback = OnRollback.NOTHING
    side: Side
    object_kind: str
    namespace: str
    object: str

    def ref(self, context: Context) -> Ref:
        return ownership.ref_of(self._on(self.side, context))

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [(verb, self._on(self.side, context)) for verb in self.verbs]

    def _on(self, side: str, context: Context) -> Ref:
        return Ref(side, self.object_kind, context.names(side).argocd_namespace if self.namespace == IN_ARGO_CD else self.namespace, self.object)

    def _read(self, side: str, context: Context) -> Observation:
        try:
            return context.get(ownership.ref_of(self._on(side, context)))
        except NotServed:
            return Observation(None)

    def _recorded(self, side: str, context: Context) -> Sequence[Entry] | None:
        recorded = _Managers.of(context.results.get(f"{RecordManagers.kind}:{side}/{self.object_kind}/{self.namespace}/{self.object}"))
        return recorded.managers if recorded else None


@dataclass(frozen=True)
class _Managers(Details):
    managers: Sequence[Entry]


class RecordManagers(_OfOwnership, WithoutChange):
    """Records the field managers of an object. Each change by `migrate` takes a field from them."""

    kind = "record-managers"

    def verify(self, change: Change, context: Context) -> CheckResult:
        """A repeated transition keeps the first record."""
        entries = self._recorded(self.side, context) or entries_of_others(self._read(self.side, context).object)
        return ok("its field managers are recorded", details=_Managers(entries))


class ReturnFields(_OfOwnership):
    """Gives an object the field managers and the deployer's marks that it had on K3s. It changes nothing that the app reads.

    The marks need a request before that of the managers, because a request makes its sender the manager of what it changes.
    """

    kind = "return-fields"
    retry = Retry.IN_PARTS
    sharing = Sharing.IN_TURNS
    like: str = "source"  # the side whose object, or its record, has the wanted managers; or `NOBODY`
    at_commit: bool = False

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        calls = super().possible_calls(context)
        return calls if self.like == NOBODY else [*calls, ("get", self._on(self.like, context))]

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        changed = (ownership.object_of(change.ref) if change.ref.kind == template.KIND else change.ref for change in recorded_changes.values())
        return any((ref.system, ref.kind, ref.name) == (self.side, self.object_kind, self.object) for ref in changed)

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        found = self._read(self.side, context)
        live = None if found.deleting else found.object
        if live is None or not (has_fields_to_return(live) or value_at(live, MADE_BY_FIELD) or self._recorded(self.like, context)):
            return RETURNED
        original = self._original(context)
        patch = self._marks(live, original or {}, context) or self._managers(live, original or {}, context, attempted=attempted)
        if not patch:
            return RETURNED
        return replace(found, object={ownership.NEXT_PATCH: patch, _OBSTACLE: "" if attempted else self._obstacle(context)})

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {_STATE: _RETURNED}

    def first_change(self, observed: Observation, context: Context) -> Change:
        change = super().first_change(observed, context)
        obstacle = value_at(observed.object, _OBSTACLE)
        return Change(change.ref, {}, {}, {_OBSTACLE: obstacle}) if obstacle else change

    def verify(self, change: Change, context: Context) -> CheckResult:
        name = f"{self.object_kind} {self.object} on {CLUSTERS[self.side]}"
        if obstacle := change.sent_only.get(_OBSTACLE):
            what = f"`migrate` still manages fields of {name}, so a field that you remove from its manifest can stay: {obstacle}"
            return warn(what, Fix("when that is solved", "migrate doctor --repair"))
        return ok("`migrate` manages none of its fields")

    def _obstacle(self, context: Context) -> str:
        """The app runs by now, so a refusal must stop neither its move nor its rollback. The words of a webhook can quote the object."""
        kube, place = kube_of(context, self.side), self._on(self.side, context)
        return "the cluster refuses a patch of the object" if kube.refusal_of_patch(place, {}, needs_webhooks=True) else ""

    def _original(self, context: Context) -> Object | None:
        """After K3s has ended, only its export has one. While a cluster is only silent, the step fails: no later one would bring its managers."""
        has_ended = self.like == "source" and not context.has_objects_of_k3s
        return None if self.like in (NOBODY, self.side) or has_ended else self._read(self.like, context).object

    def _marks(self, live: Object, original: Object, context: Context) -> Fields:
        """A mark that the object has is newer: its deployer has applied it here."""
        if not original or self.side != "target":
            return {}
        reached = (Until.SOAK, Until.COMMIT) if self.at_commit and _is_for_flux(live, original, context) else (Until.SOAK,)
        marks = late_metadata(original, *reached)
        marks |= {path: value for path, value in carried_metadata(original).items() if path.startswith(_OF_THE_GENERATOR)}
        missing = [path for path in marks if value_at(live, path) is None]
        labels = {path: marks[path] for path in missing if path.startswith("metadata.labels.")}
        annotations = [split_path(path)[-1] for path in missing if path not in labels]
        if not annotations:
            return labels
        place = self._on(self.like, context)
        source = f"{place.system}/{place.namespace}/{place.name}"
        return {**labels, "copy-of": source, ownership.COPY_ANNOTATIONS: annotations, ownership.NOT_APPLIED: self._withheld(live, original)}

    def _managers(self, live: Object, original: Object, context: Context, *, attempted: bool) -> Fields:
        """The API server can shorten the list that it gets, so after an attempt it is enough that it has an earlier manager, and not `migrate`."""
        earlier = self._recorded(self.like, context) or entries_of_others(original)
        is_any_back = {entry.get("manager") for entry in earlier} & {entry.get("manager") for entry in entries_of_others(live)}
        if attempted and is_any_back and not has_fields_to_return(live):
            return {}
        served = kube_of(context, self.side).api_versions(self.object_kind)
        # With an entry in a version that is not served, a custom resource cannot be applied (github.com/kubernetes/kubernetes/issues/111937).
        earlier = [entry if entry.get("apiVersion") in served else {**entry, "apiVersion": served[0]} for entry in earlier]
        entries = returned_managers(live, earlier, [("f:spec", f"f:{field}") for field in self._withheld(live, original)])
        return {} if entries is None else {MANAGERS: entries}

    def _withheld(self, live: Object, original: Object) -> list[str]:
        """The fields in which the copy of a volume differs. If its manifest for Talos lacks one, the deployer must not try to remove it."""
        spec = original.get("spec") or {} if self.object_kind in _WITH_FIXED_SPEC else {}
        return [field for field, value in spec.items() if live["spec"].get(field) != value]


class ReturnCarriedFields(ReturnFields):
    """The same for a Secret or a ConfigMap of K3s that has got the values of Talos in a rollback."""

    kind = "return-carried-fields"
    needs_target = True
    like: str = "target"


def _is_for_flux(live: Object, original: Object, context: Context) -> bool:
    """Whether the copy of its Kustomization will apply an object. With Flux' labels, the page for a rebuild expects it to come from Git."""
    return str(deployer_of(original)) in inventory_of(context).objects and value_at(live, _RECONCILE) != "disabled"
