"""The fence, which blocks the Pod starts of one app. It is created while `prepared`, and the downtime changes only one value.

It is an admission policy that a label of the namespace switches (facts/kubernetes#admission-policies). Before Kubernetes 1.30, it is a
ResourceQuota of 0 Pods for the whole namespace (facts/kubernetes#quota-of-zero-pods). A workload that cannot start its
Pods retries at growing intervals. A recipe therefore closes the fence just before a scale to 0, and opens it before a scale up.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace
from http import HTTPStatus
from typing import ClassVar, NamedTuple

from portkey_migrate.apps import fence_policy
from portkey_migrate.apps.fence_policy import BINDING, POLICY, SELECTED_NAMESPACES, neighbours
from portkey_migrate.apps.objects.temporary import LABEL
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import (
    CLOSED_FENCE,
    FENCE,
    FENCE_OFF,
    FENCE_ON,
    MADE_BY_FIELD,
    OPEN_FENCE,
    RELAY_PRIORITY,
    WITHOUT_HELPER_PODS,
    fence_label,
    fence_policy_name,
    fence_stamp,
    is_key,
    of_app,
    transition_number,
)
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Fix, back_to_planned
from portkey_migrate.core.items import Item
from portkey_migrate.core.model import CLUSTERS, AppInventory, Change, Fields, Observation, Ref, Side, escape_key, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.model.inventory import BY_POLICY, BY_QUOTA, NO_FENCE
from portkey_migrate.core.model.results import CheckResult, Marks, block, not_yet, ok, warn
from portkey_migrate.core.steps import OnRollback, Sharing, Step, inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import has_prefix
from portkey_migrate.systems.kube import kube_of

_POD_LIMIT = "spec.hard.pods"


class FenceState(NamedTuple):
    """A fence that does not exist is neither open nor closed."""

    is_open: bool
    is_closed: bool
    stamp: int  # the transition in its annotation; 0: it has none


class Fence(Step):
    """Blocks new Pods on one side (`on`), or allows them, with a quota."""

    kind = "fence"
    verbs: ClassVar[tuple[str, ...]] = ("get", "create", "patch", "delete")
    sharing = Sharing.IN_TURNS  # without `own_name`, all apps that use the namespace switch the same quota
    side: Side
    namespace: str
    on: bool
    required_checks: tuple[str, ...] = ()
    own_name: str = ""  # of the app. The namespace fence of an earlier release has none, and does not say which transition has switched it

    @property
    def name(self) -> str:
        return f"fence-{'on' if self.on else 'off'}:{self.side}/{self.namespace}"

    @property
    def effect(self) -> str:
        return f"{'blocks' if self.on else 'allows'}-starts:{self.side}"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "ResourceQuota", self.namespace, of_app(FENCE, self.own_name))

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [*super().possible_calls(context), ("create", Ref(self.side, "Pod", self.namespace, ""))]  # the dry run

    def desired(self, observed: Observation, context: Context) -> Fields:
        hard = {_POD_LIMIT: FENCE_ON if self.on else FENCE_OFF}
        return hard if observed.object is not None else {**hard, MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        without_relays = {"scopeName": "PriorityClass", "operator": "NotIn", "values": [RELAY_PRIORITY]}
        scopes = {path: {"matchExpressions": [*scopes["matchExpressions"], without_relays]} for path, scopes in WITHOUT_HELPER_PODS.items()}
        return {**scopes, **self._stamp(context)}

    @property
    def _stamp_field(self) -> str:
        return annotation_path(fence_stamp(self.side, self.own_name))

    def _stamp(self, context: Context) -> Fields:
        """Closing K3s and opening Talos leave their transition in the object. Their order tells a restore where the data is."""
        return {self._stamp_field: context.key} if self.own_name and self.on == (self.side == "source") else {}

    def read_state(self, context: Context) -> FenceState:
        found = context.get(self.ref(context)).object
        value, key = value_at(found, self._switch), str(value_at(found, self._stamp_field))
        return FenceState(value in (OPEN_FENCE, FENCE_OFF), value in (CLOSED_FENCE, FENCE_ON), transition_number(key) if is_key(key) else 0)

    @property
    def _switch(self) -> str:
        """The field that opens and closes it."""
        return _POD_LIMIT

    def verify(self, change: Change, context: Context) -> CheckResult:
        observed = context.get(change.ref)
        watch = Ref(change.ref.system, "ResourceQuota", change.ref.namespace, "")
        if change.compare(observed) != "after" or observed.deleting:
            return not_yet("the ResourceQuota is not updated yet", watch=watch)
        if change.after is None:
            return ok("the ResourceQuota is deleted")
        limit = change.after[_POD_LIMIT]
        if value_at(observed.object, "status.hard.pods") != limit:
            return not_yet("the quota is not in effect yet", watch=watch)
        return self._dry_run(context, {}, f"exceeded quota: {change.ref.name},", closed=limit == FENCE_ON)

    def admits_the_app(self, context: Context) -> bool:
        """Whether its objects, as they are now, let the app start. It only reads."""
        return not self.read_state(context).is_closed

    def _dry_run(self, context: Context, metadata: Fields, refusal: str, *, closed: bool) -> CheckResult:
        tried = kube_of(context, self.side).dry_run_pod(namespace=self.namespace, metadata=metadata)
        # A missing permission is also a 403. Only the message tells them apart.
        is_refused, state = tried["status"] == HTTPStatus.FORBIDDEN and refusal in tried["message"], "blocked" if closed else "allowed"
        if is_refused == closed:
            return ok(f"Pod starts are {state} (checked with a dry run)")
        return not_yet(f"Pod starts are not {state} yet (a dry run returned {tried['status']})")


class LabelFence(Fence):
    """Blocks new Pods of the app on one side (`on`), or allows them, with the label by which its policy selects the namespace."""

    kind = "label-fence"
    verbs = ("get", "patch")
    sharing = Sharing.NONE  # each app has a label of its own
    on_rollback = OnRollback.UNDO_ANY_VALUE  # somebody may have removed the label, which closes the fence

    @property
    def _switch(self) -> str:
        return f"metadata.labels.{escape_key(fence_label(self.own_name))}"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Namespace", "", self.namespace)

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """Without the namespace, the change would create it, and its undo would delete it with all that it has by then."""
        observed = context.get(ref)
        if observed.object is None and not context.rolling_back:
            raise Blocked(f"namespace {self.namespace} is not on {CLUSTERS[self.side]}")
        return observed

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {self._switch: CLOSED_FENCE if self.on else OPEN_FENCE}

    def sent_only(self, context: Context) -> Fields:
        return self._stamp(context)

    def undo_to_send(self, undo: Change, observed: Observation, context: Context) -> Change:
        """The stamp of Talos stays as long as its label, because it says that the app has run there."""
        is_needed = self.side == "target" and not self.on
        return undo if is_needed or value_at(observed.object, self._stamp_field) is None else replace(undo, sent_only={self._stamp_field: None})

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """If somebody has removed the label since the policy was bound, the undo sets the opposite value instead of none."""
        opposite = Fence(self.side, self.namespace, on=not self.on)
        was_removed = (change.before or {}).get(self._switch) is None and opposite.name in context.changes
        return (Change(change.ref, change.after, {self._switch: OPEN_FENCE if self.on else CLOSED_FENCE}) if was_removed else change.inverse,)

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.compare(context.get(change.ref)) != "after":
            return not_yet("the label of the namespace is not updated yet", watch=Ref(self.side, "Namespace", "", ""))
        name, value = fence_policy_name(self.own_name, self.namespace), (change.after or {})[self._switch]
        if value is None and self.side == "target":
            return ok("the label is removed")
        pod = fence_policy.metadata_of_own_pod(inventory_of(context), self.namespace)
        result = self._dry_run(context, pod, f"{POLICY} '{name}'", closed=value == CLOSED_FENCE)
        if result.passes or value != CLOSED_FENCE:
            return result
        missing = self._missing_kind(context)
        if not missing:
            return result
        # A rollback has to have an end. It still waits until the Pods of the app have ended.
        what = f"Pod starts cannot be blocked, because {missing} {name} was deleted"
        again = Fix("prepare the app again", back_to_planned(context.subject))
        return warn(what) if context.rolling_back else block(what, again)

    def admits_the_app(self, context: Context) -> bool:
        return value_at(context.get(self.ref(context)).object, self._switch) == OPEN_FENCE or bool(self._missing_kind(context))

    def _missing_kind(self, context: Context) -> str:
        name = fence_policy_name(self.own_name, self.namespace)
        return next((kind for kind in (POLICY, BINDING) if context.get(Ref(self.side, kind, "", name)).object is None), "")


class _OfPolicy(Step):
    name_format = "{kind}:{side}/{namespace}"
    object_kind: ClassVar[str] = POLICY
    side: Side
    namespace: str
    own_name: str

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, self.object_kind, "", fence_policy_name(self.own_name, self.namespace))


class MakeFencePolicy(_OfPolicy):
    """Creates the policy that says which Pods belong to the app. It has no effect without its binding."""

    kind = "fence-policy"
    verbs = ("get", "create", "patch", "delete")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return {MADE_BY_FIELD: context.key}

    def sent_only(self, context: Context) -> Fields:
        """The API server adds defaults, so the spec is not compared. The dry run of `LabelFence` shows whether it works."""
        return fence_policy.policy(inventory_of(context), self.namespace)

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Also deletes one that a previous move of the app has left: without the label, it would block the app for ever."""
        return (Change(change.ref, {MADE_BY_FIELD: context.key}, None),)


class BindFencePolicy(MakeFencePolicy):
    """Applies the policy to the namespace, unless its label says that the fence is open."""

    kind = "fence-binding"
    object_kind: ClassVar[str] = BINDING

    def sent_only(self, context: Context) -> Fields:
        return fence_policy.binding(self.own_name, self.namespace)


class ReleaseFence(_OfPolicy):
    """Lets a committed app start also without the label, for example in a namespace that is created anew. A rollback can still close the fence."""

    kind = "release-fence"
    object_kind: ClassVar[str] = BINDING

    def desired(self, observed: Observation, context: Context) -> Fields | None:  # a deleted binding is not created again
        if observed.object is None and any(change.ref == self.ref(context) for change in context.changes.values()):
            return None
        return {SELECTED_NAMESPACES: fence_policy.selected_namespaces(self.own_name, self.namespace, without_label=False)}


def prepare_fence(side: Side, inventory: AppInventory, *, closed: bool) -> list[Step]:
    """Creates the fence. A missing label closes it, so the label of an open fence comes first."""
    steps: list[Step] = []
    for switch in _switches(side, inventory, closed=closed):
        policy = [step(side, switch.namespace, inventory.own_name) for step in (MakeFencePolicy, BindFencePolicy) if isinstance(switch, LabelFence)]
        steps += [*policy, switch] if closed else [switch, *policy]
    return steps


def prepare_closed_fence(inventory: AppInventory, meanwhile: Sequence[Item]) -> list[Item]:
    """Creates the fence of Talos. `meanwhile` comes before its labels, which gives the API server the second that it needs to load a policy."""
    steps = prepare_fence("target", inventory, closed=True)
    labels = [step for step in steps if isinstance(step, LabelFence)]
    return [*(step for step in steps if step not in labels), *meanwhile, *labels]


def close_fence(side: Side, inventory: AppInventory) -> list[Fence]:
    return _switches(side, inventory, closed=True)


def open_fence(side: Side, inventory: AppInventory) -> list[Fence]:
    return _switches(side, inventory, closed=False)


def release_fence(inventory: AppInventory) -> list[Step]:
    switches = open_fence("target", inventory)
    return [ReleaseFence("target", switch.namespace, inventory.own_name) for switch in switches if isinstance(switch, LabelFence)]


def was_released(recorded_changes: Collection[str]) -> bool:
    """Whether the commit of an app has released its fence, by the names of the steps that have changed something."""
    return any(name.startswith(f"{ReleaseFence.kind}:") for name in recorded_changes)


def objects_of_fence(inventory: AppInventory) -> list[tuple[str, str, str]]:
    """Kind, namespace and name of all that the fence has on Talos, in the order in which `RemoveTemporary` removes them."""
    objects = []
    for switch in open_fence("target", inventory):
        name = fence_policy_name(inventory.own_name, switch.namespace)
        by_policy = [(BINDING, "", name), (POLICY, "", name), (LABEL, switch.namespace, fence_label(inventory.own_name))]
        objects += by_policy if isinstance(switch, LabelFence) else [("ResourceQuota", switch.namespace, of_app(FENCE, inventory.own_name))]
    return objects


def _switches(side: Side, inventory: AppInventory, *, closed: bool) -> list[Fence]:
    kind = inventory.fences[side]
    step = LabelFence if kind == BY_POLICY else Fence
    return [] if kind == NO_FENCE else [step(side, namespace, closed, own_name=inventory.own_name) for namespace in inventory.namespaces]


# ---- checks ----


@check(scenario="fence-deleted", when="between", sources="facts/kubernetes#admission-policies")
def fences_are_in_place(context: Context) -> CheckResult:
    """The admission policies that the preparation has created exist, with their bindings."""
    made = [change.ref for change in context.changes.values() if change.ref.kind in (POLICY, BINDING)]
    missing = [str(ref) for ref in dict.fromkeys(made) if context.get(ref).object is None]
    values: Marks = {"value": len(missing), "threshold": 0, "cluster": "both"}
    if missing:
        again = Fix(to_copy=back_to_planned(context.subject))
        return block(f"somebody has deleted {listed(missing)}, so the app has to be prepared again", again, **values)
    return ok("no part of a fence was deleted", **values)


@check(
    needs_target=False,
    scenario="namespace-fenced",
    sources="facts/kubernetes#quota-of-zero-pods, facts/kubernetes#admission-policies",
)
def fence_blocks_only_its_app(context: Context) -> CheckResult:
    """Where Pod starts are blocked by a quota, which applies to a whole namespace, that namespace has only one app."""
    inventory = inventory_of(context)
    quotas = [
        f"{namespace}/{quota['metadata']['name']} on {CLUSTERS[side]}"
        for side in context.sides
        for namespace in inventory.namespaces
        for quota in context.list(side, "ResourceQuota", namespace)
        if has_prefix(name := quota["metadata"]["name"], FENCE) and name != of_app(FENCE, inventory.own_name) and value_at(quota, MADE_BY_FIELD)
    ]
    if quotas:
        what = f"ResourceQuota {listed(quotas)} belongs to the move of another app, and blocks the Pods of this app too"
        return block(
            what, Fix("roll that app back first", "migrate rollback app NAME --to planned"), value=len(quotas), threshold=0, cluster="both"
        ).until("time")
    runs_on_both = context.app is not None and context.app.method == "stateless"
    if runs_on_both or inventory.fences["source"] != BY_QUOTA:
        return ok("no quota blocks Pod starts on K3s", value=0, threshold=0, cluster="both")
    blocked = [str(neighbour) for neighbour in neighbours(context, inventory)]
    values: Marks = {"value": len(blocked), "threshold": 0, "cluster": "source"}
    if not blocked:
        return ok(f"only the app runs in {listed(inventory.namespaces)}", **values)
    fix = ["upgrade K3s to 1.30 or newer first", "or, if these are not part of the platform, add them to `select` of the app in phases/apps.yaml"]
    return block(f"K3s is older than 1.30, so a quota has to block Pod starts, and it would also block {listed(blocked)}", fix, **values)
