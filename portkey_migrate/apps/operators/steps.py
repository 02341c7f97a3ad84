"""The steps that give the copies of an operator's objects what a POST cannot: the UID of an owner, and a `status`.

Each is sent directly after the copy. An operator that runs on Talos can be faster, and generate another key or ID, so each is sent again when
the operator has had time for its first pass. To stop the operator meanwhile would also stop its webhooks, which have to admit the copy.
"""

from abc import abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import ClassVar

from portkey_migrate.apps.copies.copying import CopyObject, StepOnTalos, replacing
from portkey_migrate.apps.operators.discovery import is_named_by
from portkey_migrate.apps.operators.status import carried_status
from portkey_migrate.apps.pods.helper_pods import OWNERS
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.items import Item
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, unflatten, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.operator_state import OperatorState
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import OnRollback, Step, WithoutChange
from portkey_migrate.core.titles import CREATES_OBJECTS
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.network.route_addresses import object_if_served
from portkey_migrate.inspection.objects import writers
from portkey_migrate.systems.kube import kube_of, ownership

FIRST = "first"
_AGAIN = "again"
#: Seconds that an operator gets to react to a change.
_REACTION = 5.0


class _Patch(Step):
    """Sends a patch that is computed from both clusters for each attempt, and is never recorded."""

    name_format = "{kind}:target/{object_kind}/{namespace}/{object}@{turn}"
    on_rollback = OnRollback.NOTHING  # the undo of the copy deletes the object
    turn: str
    object_kind: str
    namespace: str
    object: str

    @property
    def key(self) -> ObjectKey:
        return ObjectKey(self.object_kind, self.namespace, self.object)

    def ref(self, context: Context) -> Ref:
        return self.key.ref("target")

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        found = context.get(ref)
        patch = {} if found.object is None or found.deleting else self._patch(found.object, context)
        return replace(found, object={ownership.IS_PATCHED: not patch, ownership.NEXT_PATCH: patch}, deleting=False)

    @abstractmethod
    def _patch(self, copy: Object, context: Context) -> Fields:
        """What the copy still lacks."""

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {ownership.IS_PATCHED: True}

    def verify(self, change: Change, context: Context) -> CheckResult:
        """The operator may change the object again at once. `operators-have-their-state` judges that."""
        return ok("nothing to change" if change.is_noop else "")


class GiveToOwner(_Patch):
    """Gives a Secret or a ConfigMap the reference to the copy of its owner, and the values of K3s if the operator has replaced them."""

    kind = "give-to-owner"
    name_format = "{kind}:target/{object_kind}/{namespace}/{object}/{owner}@{turn}"
    title = CREATES_OBJECTS
    owner: str

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [*super().possible_calls(context), ("get", ObjectKey.parse(self.owner).ref("target"))]

    def _patch(self, copy: Object, context: Context) -> Fields:
        key = ObjectKey.parse(self.owner)
        original = context.get(self.key.ref("source")).object
        owner = object_if_served(context, key.ref("target"))
        if original is None or owner is None:
            return {}
        uid = owner["metadata"]["uid"]
        present = value_at(copy, OWNERS) or []
        wanted = [{**reference, "uid": uid} for reference in value_at(original, OWNERS) or () if is_named_by(reference, key)]
        patch = {}
        if wanted and all(reference["uid"] != uid for reference in present):
            patch[OWNERS] = [*(reference for reference in present if not is_named_by(reference, key)), *wanted]
        can_change = not copy.get("immutable") and copy.get("type") == original.get("type")
        if can_change and has_other_values(original, copy, context) and _is_new(key, context):
            return {**replacing(self.key, "source", context), **patch}
        return patch


class _OfStatus(_Patch):
    verbs: ClassVar[tuple[str, ...]] = ("get", "patch", "patch-status")


class CarryStatus(_OfStatus):
    """Gives a custom resource the `status` of its original, without the operator's progress."""

    kind = "carry-status"
    title = CREATES_OBJECTS

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [*super().possible_calls(context), ("get", self.key.ref("source"))]

    def _patch(self, copy: Object, context: Context) -> Fields:
        """A schema can require a field that only the operator writes. Then the API server takes the patch in the second turn."""
        lacking = lacking_status(context.get(self.key.ref("source")).object, copy)
        is_sent = lacking and _is_new(self.key, context) and not refuses_status(self.key, lacking, context)
        return unflatten(lacking) if is_sent else {}


class ClearStatus(_OfStatus):
    """Removes the `status` of a copy before a rollback deletes it. With the ID of K3s, its operator would delete what K3s still uses."""

    kind = "clear-status"
    is_shared: bool = False

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return CarryStatus(FIRST, *self.key).name in recorded_changes

    def _patch(self, copy: Object, context: Context) -> Fields:
        stays = context.migration.other_users(self.ref(context)) or not (self.is_shared or _is_new(self.key, context))
        return {"status": None} if carried_status(copy) and not stays else {}

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        return None if self.is_shared else Change(self.key.ref("target"), {}, {"status": None})


class AwaitOperators(WithoutChange):
    """Gives the operators on Talos time to react. It changes nothing."""

    kind = "await-operators"
    name_format = "{kind}:target@{turn}"
    title = CREATES_OBJECTS
    verbs = ()
    turn: str

    def ref(self, context: Context) -> Ref:
        return Ref("target", "Namespace", "", "kube-system")

    def verify(self, change: Change, context: Context) -> CheckResult:
        has_news = self.turn == FIRST or any(name.endswith(f"@{self.turn}") and not sent.is_noop for name, sent in context.changes.items())
        if has_news and context.seconds_since(f"{self.name} of {context.key}") < _REACTION:
            return not_yet("an operator may still change its objects", None, "the operators", retry_after=1.0)
        return ok()


def has_other_values(original: Object, copy: Object, context: Context) -> bool:
    """Whether a Secret or a ConfigMap differs, unless each cluster may have its own, such as a certificate."""
    differs = any((original.get(field) or {}) != (copy.get(field) or {}) for field in ("data", "binaryData"))
    return differs and writers.values_of(original, context) is not writers.Values.RENEWED


def lacking_status(original: Object | None, copy: Object) -> Fields:
    on_talos = carried_status(copy)
    return {path: value for path, value in carried_status(original).items() if on_talos.get(path) != value}


def refuses_status(key: ObjectKey, fields: Fields, context: Context) -> bool:
    """Whether Talos refuses these fields in a dry run. Its reason can quote them, so it is not shown."""
    return bool(kube_of(context, "target").refusal_of_patch(key.ref("target"), unflatten(fields)))


def _is_new(resource: ObjectKey, context: Context) -> bool:
    """Whether Talos has got a custom resource from this move. An older one is in use there. A task records only new objects."""
    if context.inventory is None:
        return True
    copied = context.changes.get(CopyObject(*resource).name)
    return not copied.is_noop if copied is not None else not context.migration.other_users(resource.ref("target"))


# ---- their places in a recipe ----


def steps_of(state: OperatorState, turn: str) -> list[tuple[set[ObjectKey], Step]]:
    """Each step, with the objects that it needs on Talos. An operator deletes a Secret without its owner sooner than it finishes a `status`."""
    pairs = ((ObjectKey.parse(setting), owner) for setting, owner in state.owned)
    return [
        *(({key, ObjectKey.parse(owner)}, GiveToOwner(turn, *key, owner)) for key, owner in pairs),
        *(({key}, CarryStatus(turn, *key)) for key in map(ObjectKey.parse, state.with_status)),
    ]


def with_state(items: Sequence[Item], state: OperatorState) -> list[Item]:
    """These items, with each step directly after the last copy that it needs. GitOps creates what no item copies, so that step comes last."""
    creating = ((n, item) for n, item in enumerate(items) if isinstance(item, StepOnTalos) and "create" in item.verbs)
    copies = {item.key: n for n, item in creating}
    places = [(max((copies[key] for key in needs if key in copies), default=len(items)), step) for needs, step in steps_of(state, FIRST)]
    return [item for _, item in sorted([*enumerate(items), *places], key=lambda place: place[0])]


def carry_again(state: OperatorState) -> list[Item]:
    """When the operators run on Talos, and before anything uses their objects."""
    return [AwaitOperators(FIRST), *(step for _, step in steps_of(state, _AGAIN)), AwaitOperators(_AGAIN)] if state else []


def clear_statuses(inventory: AppInventory) -> list[Item]:
    return [ClearStatus("back", *ObjectKey.parse(name), name in inventory.shared) for name in inventory.operator_state.with_status]
