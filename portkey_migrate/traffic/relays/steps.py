"""The relays of an app and their Services `pm-to-NAME`: creates them, and switches them (docs/reference/traffic.md).

An active relay has the labels that the `pm-to` of its own side selects. So a side is closed before its relay gets active, and opened only after the
relay is on standby. Otherwise a connection could circle between the clusters.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import ClassVar

from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.names import RELAY_LABEL, RELAY_PRIORITY, RELAY_STATE_LABEL, relay_name, to_name
from portkey_migrate.core.errors import Blocked, Unreachable
from portkey_migrate.core.hints import Fix, back_to_planned
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Side, escape_key
from portkey_migrate.core.model.inventory import BY_QUOTA
from portkey_migrate.core.model.relays import ACTIVE, OTHER_SIDE, STANDBY, Relay
from portkey_migrate.core.model.results import CheckResult, not_yet, ok, warn
from portkey_migrate.core.model.shown_details import WaitLimit
from portkey_migrate.core.steps import OnRollback, PodStart, Retry, Step
from portkey_migrate.core.text import count
from portkey_migrate.core.titles import STARTS_RELAYS, Title
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.systems.kube.relay import KIND, LABELS, NAME, STATE
from portkey_migrate.traffic.relays import objects
from portkey_migrate.traffic.relays.cilium_rules import once_cilium_follows
from portkey_migrate.traffic.relays.entrance import MakeOnce, node_ports_of
from portkey_migrate.traffic.relays.objects import CLOSED_FIELD, entrance_addresses, relay_pods, resources_beside

#: Of a Service. With the value `active`, it selects no Pod of the app.
ONLY_RELAYS = f"spec.selector.{escape_key(RELAY_STATE_LABEL)}"


class OfRelay(Step):
    """A step for one relay on one side."""

    name_format = "{kind}:{side}/{relay.namespace}/{relay.name}"
    object_kind: ClassVar[str] = "Service"
    side: Side
    relay: Relay

    def ref(self, context: Context) -> Ref:
        return self.object_ref(self.object_kind)

    def object_ref(self, kind: str) -> Ref:
        return Ref(self.side, kind, self.relay.namespace, (to_name if kind == "Service" else relay_name)(self.relay.name))

    def _seconds_left(self, seconds: float, change: Change, context: Context) -> float:
        """Of a time that begins when the change is first verified."""
        return seconds - context.seconds_since(f"{self.name} {change.after} {context.key}")

    def _settled(self, seconds: float, change: Change, context: Context, result: CheckResult) -> CheckResult:
        """The result of a switch on which the next step relies."""
        if not seconds or not result.passes:  # before the switch, Cilium's table says nothing about it
            return result
        return once_cilium_follows(self._paused(seconds, change, context, result), self.side, self.name, context)

    def _paused(self, seconds: float, change: Change, context: Context, result: CheckResult) -> CheckResult:
        left = self._seconds_left(seconds, change, context) if result.passes else 0.0
        return result if left <= 0 else not_yet(result.message, None, "all nodes and ingress controllers to follow", retry_after=left)


# ---- while the app is prepared ----


class MakeToService(OfRelay, MakeOnce):
    """Creates the Service through which the entrance reaches a workload. It is open on K3s, and closed on Talos."""

    kind = "to-service"
    title = STARTS_RELAYS

    def sent_only(self, context: Context) -> Fields:
        return objects.to_service(self.relay, is_open=self.side == "source")


class MakeRelaySecret(OfRelay, MakeOnce):
    """Creates the certificate and the configuration of a relay."""

    kind = "relay-secret"
    title = STARTS_RELAYS
    object_kind = "Secret"

    def sent_only(self, context: Context) -> Fields:
        far_side = OTHER_SIDE[self.side]
        return objects.relay_secret(self.relay, self.side, entrance_addresses(context, far_side), *node_ports_of(context, far_side))


class MakeRelayPriority(MakeOnce):
    """Creates the PriorityClass by which a quota that is a fence tells relays from the app. Its priority is that of any Pod."""

    kind = "relay-priority"
    name_format = "{kind}:{side}"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "PriorityClass", "", RELAY_PRIORITY)

    def sent_only(self, context: Context) -> Fields:
        return {"value": 0}


class MakeRelay(OfRelay, MakeOnce):
    """Starts the Pods of a relay, active on Talos and on standby on K3s. The check `relays-are-ready` waits for them."""

    kind = "relay"
    title = STARTS_RELAYS
    object_kind = "ReplicaSet"

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        kinds = ((self.side, "Pod"), ("source", "ResourceQuota"), ("source", "LimitRange"))
        lists = [("list", Ref(side, kind, self.relay.namespace, "")) for side, kind in kinds]
        return [*super().possible_calls(context), *lists]

    def sent_only(self, context: Context) -> Fields:
        """Talos has the quotas and LimitRanges of K3s, or gets them when the app of the relay is prepared."""
        quotas, limit_ranges = (context.list("source", kind, self.relay.namespace) for kind in ("ResourceQuota", "LimitRange"))
        return objects.relay_replica_set(
            self.relay,
            ACTIVE if self.side == "target" else STANDBY,
            context.plan.relay_image,
            context.key,
            priority_class=RELAY_PRIORITY if context.inventory is not None and context.inventory.fences[self.side] == BY_QUOTA else "",
            resources=resources_beside(quotas, limit_ranges),
            nodes=self.relay.source_nodes if self.side == "source" else (),
        )

    def verify(self, change: Change, context: Context) -> CheckResult:
        """A namespace is deleted only if it is empty. A Pod on a lost node never ends, and a rollback has to."""
        result = super().verify(change, context)
        if not result.passes or change.after is not None or context.exists(change.ref):
            return result
        own = context.inventory.relays if context.inventory is not None and self.relay in context.inventory.relays else (self.relay,)
        relays = [relay for relay in own if relay.namespace == self.relay.namespace]
        if any(context.exists(MakeRelay(self.side, relay).ref(context)) for relay in relays):
            return ok("deleted")  # the last relay of the app waits for the Pods of all
        ends = [pod["metadata"].get("deletionTimestamp") for relay in relays for pod in relay_pods(context, self.side, relay)]
        if waiting := [end for end in ends if not end or datetime.fromisoformat(end) > context.now()]:
            watch = Ref(self.side, "Pod", self.relay.namespace, "")
            return not_yet(f"{count(len(waiting), 'Pod has', 'Pods have')} not terminated", watch, "Pods to terminate", retry_after=2.0)
        return ok("its Pods have terminated")


# ---- switches ----


class _Switch(OfRelay):
    on_rollback = OnRollback.UNDO_UNLESS_DELETED
    #: Seconds that it waits afterwards. No object shows when each kube-proxy and ingress controller has followed a change.
    settle: float = 0.0
    effect: str = ""
    undo_effect: str = ""

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        observed = context.get(ref)
        if observed.object is None and not context.rolling_back:
            raise Blocked(f"{ref} was deleted", hint=back_to_planned(context.subject))
        return observed


class OpenTo(_Switch):
    """Lets the relays of the other cluster reach a workload. On Talos this is the switchover."""

    kind = "open-to"
    closed: ClassVar[str | None] = None

    @property
    def switchover(self) -> bool:
        return self.side == "target"

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {CLOSED_FIELD: self.closed}

    def verify(self, change: Change, context: Context) -> CheckResult:
        result = super().verify(change, context)
        if not result.passes:
            return result
        return ok("closed") if (change.after or {}).get(CLOSED_FIELD) else self._settled(self.settle, change, context, ok("open"))


class CloseTo(OpenTo):
    """Lets new connections of the other cluster's relays wait. Its undo waits for Talos, whose own `pm-to` has to be closed first."""

    kind = "close-to"
    title = Title(undo="Switch users to K3s")
    closed: ClassVar[str | None] = "true"
    switchover = False
    needs_target = True


class ActivateRelay(_Switch):
    """Gives the running Pods of a relay the labels of its workload. All Services of the workload lead to the other cluster from then on."""

    kind = "activate-relay"
    object_kind = KIND
    retry = Retry.IN_PARTS
    pod_start = PodStart.ENDS_WAITING
    states: ClassVar[tuple[str, str]] = (STANDBY, ACTIVE)

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        pods, replica_set = Ref(self.side, "Pod", self.relay.namespace, ""), self.object_ref("ReplicaSet")
        return [("get", replica_set), ("patch", replica_set), ("list", pods), ("patch", pods)]

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {STATE: self.states[1]}

    def sent_only(self, context: Context) -> Fields:
        return {NAME: self.relay.name, LABELS: dict(self.relay.labels)}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return (Change(change.ref, change.after, {STATE: self.states[0]}, change.sent_only),)

    def verify(self, change: Change, context: Context) -> CheckResult:
        state, watch = (change.after or {})[STATE], Ref(self.side, "Pod", self.relay.namespace, "")
        if change.compare(context.get(change.ref)) != "after":
            return not_yet(f"not all Pods of the relay are {state}", watch, "the relay")
        if state == STANDBY:
            return self._settled(self.settle, change, context, ok("on standby"))
        if ready := sum(map(is_ready, relay_pods(context, self.side, self.relay))):
            return self._settled(self.settle, change, context, ok(f"active, with {ready} of its Pods ready"))
        problem = "active, but no Pod of the relay is ready"
        if context.rolling_back:
            fix = Fix(to_copy=KUBECTL.line(context, self.side, self.relay.namespace, "get", "pods"))
            action = "Users and callers on Talos do not reach the app until a Pod of its relay runs there."
            return warn(f"{problem}: users and callers on Talos do not reach the app", fix, needs_action=action)
        return not_yet(problem, watch, "Pods to be ready")


class StandByRelay(ActivateRelay):
    """Takes the labels of its workload from the Pods of a relay. Connections that it carries stay open."""

    kind = "stand-by-relay"
    states: ClassVar[tuple[str, str]] = (ACTIVE, STANDBY)


class Settle(OfRelay):
    """Changes nothing, and waits until the switches before it are followed. It stands for all of them, with the first relay."""

    kind = "settle"
    name_format = "{kind}-before-{before}:{side}/{relay.namespace}/{relay.name}"
    verbs: ClassVar[tuple[str, ...]] = ("get",)
    seconds: float
    before: str

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return has_switched(self.side, recorded_changes)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        wait = self._settled if self.before == "stop" else self._paused  # elsewhere, a node that lags only lets connections wait
        return wait(self.seconds, change, context, ok("switched"))


class LeadBack(OfRelay):
    """Lets a closed `pm-to` select the relay beside it, which carries the connections that wait there back to the cluster from which they came."""

    kind = "lead-back"
    on_rollback = OnRollback.UNDO_UNLESS_CHANGED

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return ActivateRelay("source", self.relay).name in recorded_changes

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """An app that has not started on Talos returns without it. But a way back that was opened has to be closed."""
        try:
            return context.get(ref)
        except Unreachable:
            opened = context.changes.get(LeadBack(self.side, self.relay).name)
            if attempted or self.side == "source" or (opened is not None and not opened.is_noop):
                raise
            return Observation(None)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        return None if observed.object is None else self._change().after

    def undo_to_send(self, undo: Change, observed: Observation, context: Context) -> Change:
        """After a rollback by hand, `pm-to` leads to the app again, and nothing is left to undo."""
        opened = replace(undo, after={**(undo.after or {}), CLOSED_FIELD: None})
        return opened if opened.compare(observed) == "after" else undo

    def verify(self, change: Change, context: Context) -> CheckResult:
        if not change.after:
            return warn(f"{change.ref} cannot be read, so connections that wait for it fail")
        result = super().verify(change, context)
        serves_dns = context.inventory is not None and context.inventory.serves_dns  # its queries have not waited
        wait = context.plan.connection_wait if self.relay.services and not serves_dns else 0.0
        return result.having(details=WaitLimit(wait))  # for `history`

    def _change(self) -> Change:
        closed = {**{f"spec.selector.{escape_key(key)}": value for key, value in self.relay.selector.items()}, CLOSED_FIELD: "true"}
        to_relay = {f"spec.selector.{escape_key(RELAY_LABEL)}": self.relay.name, ONLY_RELAYS: ACTIVE}
        return Change(self.object_ref("Service"), dict.fromkeys(to_relay) | closed, dict.fromkeys(closed) | to_relay)


class EndLeadBack(LeadBack):
    """Closes that `pm-to` again, so that a relay on standby leads nowhere."""

    kind = "end-lead-back"
    on_rollback = OnRollback.NOTHING

    def _change(self) -> Change:
        return super()._change().inverse

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change:
        return self._change()


def has_switched(side: Side, recorded_changes: Mapping[str, Change]) -> bool:
    """Whether a move may have led the Services of a side elsewhere: those of K3s to a relay, or those of Talos to the app."""
    steps = ("activate-relay",) if side == "source" else ("stand-by-relay", "scale-up", "unsuspend")
    return any(name.startswith(f"{step}:{side}/") for name in recorded_changes for step in steps)
