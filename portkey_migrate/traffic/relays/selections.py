"""Changes the selectors of an app's own Services for the seconds in which its Pods end.

Kubernetes signals a Pod at the moment at which it takes it out of its Services, and an ingress controller learns of that later. Many apps stop
answering at once. So a Service first selects only the relays, and gets its own selector back after the Pods have ended.
"""

from collections.abc import Mapping

from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.relays import ACTIVE
from portkey_migrate.core.model.results import CheckResult, not_yet, ok
from portkey_migrate.core.steps import OnRollback, Sharing, Step, inventory_of
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.traffic.relays.cilium_rules import once_cilium_follows
from portkey_migrate.traffic.relays.discovery import service_selects
from portkey_migrate.traffic.relays.steps import ONLY_RELAYS, has_switched
from portkey_migrate.traffic.service_steps import OfService

#: Kubernetes gives one of these labels to the Pods of each Deployment, StatefulSet and DaemonSet.
_REVISIONS = ("pod-template-hash", "controller-revision-hash")


class _Selection(OfService):
    sharing = Sharing.IN_TURNS
    on_rollback = OnRollback.UNDO_UNLESS_CHANGED


class SelectOnlyApp(_Selection):
    """Keeps a relay that becomes active out of a Service, by a label that all its Pods have. So its endpoints change only once, later."""

    kind = "select-only-app"
    on_rollback = OnRollback.UNDO_UNLESS_DELETED

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            return None
        labels = [ObjectMeta(pod).labels for pod in context.list(self.side, "Pod", self.namespace) if not is_finished(pod)]
        selected = [of_pod for of_pod in labels if service_selects(observed.object, of_pod)]
        for key in (key for key in _REVISIONS if not any(key in relay.labels for relay in inventory_of(context).relays)):
            if len(revisions := {of_pod.get(key) for of_pod in selected}) == 1 and None not in revisions:
                return {f"spec.selector.{key}": revisions.pop()}
        return {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        """An operator may restore the selector at once. That only makes the pause longer."""
        return ok()


class SelectOnlyRelays(_Selection):
    """Adds the label of active relays to the selector of a Service that selects one, in place of the label of `SelectOnlyApp`."""

    kind = "select-only-relays"
    settle: float = 0.0  # seconds that it waits for kube-proxy and the ingress controllers

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return has_switched(self.side, recorded_changes)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            return None
        earlier = context.changes.get(SelectOnlyApp(self.side, self.namespace, self.service).name)
        removed = dict.fromkeys(earlier.after or {}) if earlier else {}
        selector = {item for item in (value_at(observed.object, "spec.selector") or {}).items() if f"spec.selector.{item[0]}" not in removed}
        relays = (relay for relay in (context.inventory.relays if context.inventory is not None else ()) if relay.namespace == self.namespace)
        return {**removed, ONLY_RELAYS: ACTIVE} if selector and any(selector <= relay.labels.items() for relay in relays) else removed

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """The label of `SelectOnlyApp` does not return."""
        return (Change(change.ref, {ONLY_RELAYS: ACTIVE}, {ONLY_RELAYS: None}),) if self.on_rollback.has_undo else ()

    def was_one_change(self, context: Context) -> bool:
        """Whether the Service went from the app alone to the relays alone."""
        change = context.changes.get(self.name)
        return (
            change is not None
            and ONLY_RELAYS in (change.after or {})
            and any((change.before or {}).get(f"spec.selector.{key}") for key in _REVISIONS)
        )

    def verify(self, change: Change, context: Context) -> CheckResult:
        """An operator may restore the selector at once. The app then ends as in a rolling update."""
        settle = 0.0 if (change.before or {}).get(ONLY_RELAYS) else self.settle
        left = settle - context.seconds_since(f"{self.name} {context.key}")
        pause = ok() if left <= 0 else not_yet("the app may still get requests", None, "ingress controllers to follow", retry_after=left)
        return once_cilium_follows(pause, self.side, self.name, context) if settle else pause


class RestoreSelector(SelectOnlyRelays):
    """Gives the Service its own selector back."""

    kind = "restore-selector"
    on_rollback = OnRollback.NOTHING

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {ONLY_RELAYS: None}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return Step.verify(self, change, context)

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        return Change(Ref(self.side, "Service", self.namespace, self.service), {ONLY_RELAYS: ACTIVE}, {ONLY_RELAYS: None})
