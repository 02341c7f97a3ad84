"""The steps on workloads: they start and stop them, and wait for their Pods."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any

from portkey_migrate.apps.workloads.slow_ends import with_known_end
from portkey_migrate.core.cluster.context import Context, is_node_ready, is_ready
from portkey_migrate.core.cluster.workloads import (
    POSTGRES_CLUSTER,
    REPLICAS,
    WORKLOADS,
    is_off,
    is_primary_pod,
    stopped_fields,
    wanted_pods,
    workload_kind,
)
from portkey_migrate.core.errors import LogExcerpt
from portkey_migrate.core.model import CLUSTERS, AppInventory, Change, Fields, Member, Observation, Ref, Side, escape_key, value_at
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, warn
from portkey_migrate.core.steps import OnRollback, PodStart, Sharing, Step
from portkey_migrate.core.text import count
from portkey_migrate.inspection.nodes.node_liveness import allow_silent_node, has_only_copies, nodes_of, on_lost_nodes, record_nodes
from portkey_migrate.inspection.nodes.waiting import WAITS, before_the_drain
from portkey_migrate.inspection.storage.postgres import takes_writes
from portkey_migrate.inspection.workloads.pod_problems import cannot_start, explain, has_no_node, log_excerpts, problems_of

_MOVED_OFF = f"metadata.annotations.{escape_key('portkey-migrate.io/moved-while-off')}"
_TO_FIND_A_NODE = 30.0  # seconds in which a Pod that is ending may still free one


class _StartOrStop(Step):
    pod_start = PodStart.AWAITED
    side: Side
    workload: str  # its kind
    namespace: str
    member: str

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, self.workload, self.namespace, self.member)

    def log_excerpts(self, change: Change, context: Context) -> Sequence[LogExcerpt]:
        stops = change.after in (None, workload_kind(self.workload).stopped)
        return () if stops else log_excerpts(context, change.ref, context.pods(change.ref))


class Scale(_StartOrStop):
    """Sets the replicas of a workload, which a scaler or a person can change too at any moment (facts/kubernetes#scalers)."""

    kind = "scale"
    timeout = 300.0
    pod_start = PodStart.TOGETHER
    sharing = Sharing.WITH_CONTROLLERS
    to: int
    required_checks: tuple[str, ...] = ()
    switchover: bool = False  # see `scale`
    qualified: bool = False  # as in `Member`

    @property
    def name(self) -> str:
        member = f"{self.workload}/{self.namespace}/{self.member}" if self.qualified else self.member
        return f"scale-{'up' if self.to else 'to-0'}:{self.side}/{member}"

    @property
    def effect(self) -> str:
        return f"{'starts' if self.to else 'stops'}:{self.side}"

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {REPLICAS: self.to}

    def first_change(self, observed: Observation, context: Context) -> Change:
        """Also if a scaler was quicker, a rollback has to stop the workload on Talos and to start it on K3s."""
        change = super().first_change(observed, context)
        if self.to and change.before is not None:
            return replace(change, before={REPLICAS: 0})
        if self.side == "source" and change.is_noop:
            return replace(change, before={REPLICAS: _recorded_replicas(context, change.ref)})
        return change

    def is_sent_if_in_place(self, change: Change, context: Context) -> bool:
        """A move records its undo with an attempt. And a controller that the fence has refused waits for minutes, unless its workload changes."""
        return not context.rolling_back or len(context.pods(change.ref)) < (change.after or {}).get(REPLICAS, 0)

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after is None:
            return super().verify(change, context)
        sent, pods = change.after[REPLICAS], [pod for pod in context.pods(change.ref) if "deletionTimestamp" not in pod["metadata"]]
        current = sent if len(pods) == sent else replicas_now(context, change.ref, sent)
        if bool(current) != bool(sent):
            what = f"something else has scaled {self.workload} {self.member} to {current}"
            return block(what, "pause what scales it, then run the command again", send_again=True)
        if current != sent and (ready := sum(map(is_ready, pods))) >= min(current, sent):
            return ok(f"{ready} Pods ready; something else has scaled it to {current}")
        return _pods_match(change, context, current)


class Suspend(_StartOrStop):
    """Stops a workload that has no replicas, such as a CronJob or an object of an operator, or lets it run again."""

    kind = "suspend"
    timeout = 900.0  # a Job that is running is not interrupted
    on: bool
    fields: Mapping[str, Any]  # the wanted values
    required_checks: tuple[str, ...] = ()
    switchover: bool = False  # see `scale`
    qualified: bool = False  # as in `Member`

    @property
    def name(self) -> str:
        return f"{'suspend' if self.on else 'unsuspend'}:{self._place}"

    @property
    def _place(self) -> str:
        return f"{self.side}/{self.workload}/{f'{self.namespace}/' if self.qualified else ''}{self.member}"

    @property
    def effect(self) -> str:
        return f"{'stops' if self.on else 'starts'}:{self.side}"

    def desired(self, observed: Observation, context: Context) -> Fields:
        return self.fields

    def verify(self, change: Change, context: Context) -> CheckResult:
        result = super().verify(change, context)
        stopped = WORKLOADS[self.workload].stopped
        if not result.passes or change.after != stopped:
            return result
        return _pods_match(change, context, 0)


class SuspendDaemonSet(Suspend):
    """Takes a DaemonSet off all nodes with a node selector, or lets it run again."""

    kind = "suspend-daemonset"
    timeout = Scale.timeout
    pod_start = PodStart.TOGETHER

    def verify(self, change: Change, context: Context) -> CheckResult:
        found = next((item for item in context.list(self.side, self.workload, self.namespace) if item["metadata"]["name"] == self.member), None)
        watch = Ref(self.side, self.workload, self.namespace, "")
        # Until its controller has seen the change, it can still create Pods, and its status is that of the old selector.
        if found is not None and value_at(found, "status.observedGeneration") != value_at(found, "metadata.generation"):
            return not_yet(f"the controller has not seen the change of DaemonSet {self.member} yet", watch=watch)
        if change.after == WORKLOADS[self.workload].stopped:
            return _pods_match(change, context, 0)
        if found is None:
            return block(f"DaemonSet {self.namespace}/{self.member} was deleted")
        return self._has_started(found, change, context, watch)

    def _has_started(self, found: Mapping[str, Any], change: Change, context: Context, watch: Ref) -> CheckResult:
        """The nodes that it ran on may have left K3s since, and a rollback has to end without them."""
        wanted, ready = wanted_pods(found), int(value_at(found, "status.numberReady") or 0)
        if not wanted and _recorded_replicas(context, change.ref):
            fix = "give a node the labels that its node selector asks for, or let it tolerate the taints"
            refusal = warn if context.rolling_back else block
            return refusal(f"no {CLUSTERS[self.side]} node can run DaemonSet {self.namespace}/{self.member}", fix)
        if ready >= wanted:
            return ok(f"{ready} of {wanted} Pods ready")
        pods = context.pods(change.ref)
        if context.rolling_back and ready + len(lost := on_lost_nodes(context, self.side, pods)) >= wanted:
            return warn(f"{ready} of {wanted} Pods ready; these nodes are not ready: {', '.join(nodes_of(lost))}")
        return _starting(context, change.ref, f"{ready} of {wanted} Pods ready", watch)


class KeepOff(Suspend):
    """Hands over a workload that was switched off, without starting it. From here on somebody may start it, so its undo stops it.

    It writes an annotation, because a step that changes nothing has no undo and cannot be the switchover.
    """

    kind = "keep-off"
    on_rollback = OnRollback.UNDO_ANY_VALUE

    @property
    def name(self) -> str:
        return f"keep-off:{self._place}"

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [(verb, self.ref(context)) for verb in ("get", "annotate")]

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {**self.fields, _MOVED_OFF: context.key}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return _pods_match(change, context, 0)


class Operate(Suspend):
    """Tells an operator to end the Pods of its object, or to run them again."""

    kind = "operate"

    def verify(self, change: Change, context: Context) -> CheckResult:
        result = Step.verify(self, change, context)
        if not result.passes:
            return result
        member = next(member for member in (context.inventory.members if context.inventory else ()) if member.ref(self.side) == change.ref)
        if change.after == member.stopped:  # the next step ends the Pods of CloudNativePG
            return result if member.kind == POSTGRES_CLUSTER else _pods_match(change, context, 0)
        pods = context.pods(change.ref)
        ready = sum(map(is_ready, pods))
        needed = [pod for pod in pods if member.kind != POSTGRES_CLUSTER or is_primary_pod(pod)]  # further instances can take hours to join
        if member.replicas and not (needed and all(map(is_ready, needed))):
            return _starting(context, change.ref, f"{ready} of {len(pods)} Pods ready", Ref(self.side, "Pod", self.namespace, ""))
        return takes_writes(context, change.ref) if member.kind == POSTGRES_CLUSTER else ok(f"{ready} Pods ready")


def _recorded_replicas(context: Context, workload: Ref) -> int:
    members = context.inventory.members if context.inventory is not None else ()
    return next((member.replicas for member in members if member.ref(workload.system) == workload), 0)


def replicas_now(context: Context, workload: Ref, otherwise: int = 0) -> int:
    """`otherwise`: for a workload that is gone, or of a kind without replicas."""
    beside = context.list(workload.system, workload.kind, workload.namespace) if workload_kind(workload.kind).has_replicas else ()
    return next((int(found["spec"].get("replicas", otherwise)) for found in beside if found["metadata"]["name"] == workload.name), otherwise)


def _pods_match(change: Change, context: Context, replicas: int) -> CheckResult:
    pods = context.pods(change.ref)
    if context.rolling_back and change.ref.system == "target" and not replicas:
        pods = _without_lost_pods(context, pods)
    # No Pod may exist at all: one that is Terminating can still write.
    finished = not pods if replicas == 0 else len(pods) == replicas and all(is_ready(pod) for pod in pods)
    if finished:
        where = sorted({pod["spec"].get("nodeName", "") for pod in pods})
        return ok(f"{replicas} of {replicas} Pods ready on {', '.join(where)}" if replicas else "all Pods have terminated")
    watch = Ref(change.ref.system, "Pod", change.ref.namespace, "")
    if replicas and change.ref.system == "source" and before_the_drain(context):
        return warn(WAITS)
    if replicas:
        return _starting(context, change.ref, f"{sum(map(is_ready, pods))} of {replicas} Pods ready, {len(pods)} created", watch)
    result = not_yet(f"{count(len(pods), 'Pod has', 'Pods have')} not terminated", watch=watch, waits_for="Pods to terminate")
    result = with_known_end(result, pods, context, waits=context.rolling_back)
    if change.ref.system != "source":
        if has_only_copies(context):  # else `recorded_nodes` also knows a node whose Pod was deleted by force
            record_nodes(context, "target", pods)
        return result
    record_nodes(context, "source", pods)
    return allow_silent_node(context, result)


def _starting(context: Context, workload: Ref, progress: str, watch: Ref) -> CheckResult:
    """The result for a workload whose Pods are not ready. It blocks if waiting for the limit would only lengthen the downtime."""
    why, looks = explain(context, workload, context.pods(workload))
    if workload.system == "target" and not context.rolling_back and (cause := _why_start_fails(context)):
        return block(f"the app cannot start: {cause}", looks)
    if workload.system == "source" and looks and cannot_start(context.pods(workload)):  # there is no further cluster to go back to
        return not_yet(f"{why}. See why: {looks[-1]}", watch, "you to repair the app on K3s").changed(fix=looks)
    result = not_yet(f"{progress}{f': {why}' if why else ''}", watch, "Pods to be ready").changed(fix=looks)
    is_probed = "Readiness probe failed" in why or "Startup probe failed" in why
    only_starts = is_probed and not any(any(problems_of(pod)) for pod in context.pods(workload))
    return result.normal_for(60) if only_starts else result


def _why_start_fails(context: Context) -> str:
    """Empty while the start on Talos can succeed. An app may wait for a device that is carried, and for the others if all move at once."""
    app, inventory = context.app, context.inventory
    if app is None or inventory is None or not inventory.moves_alone or app.usb or app.while_stopped:
        return ""
    pods = [pod for member in inventory.members if member.kind != "CronJob" for pod in context.pods(member.ref("target"))]
    waits = [context.seconds_since(f"no node for {pod['metadata']['uid']}") for pod in pods if has_no_node(pod)]
    if not cannot_start(pods) and max(waits, default=0.0) < _TO_FIND_A_NODE:
        return ""
    return "; ".join(dict.fromkeys(problem for pod in pods if not is_ready(pod) for problem in problems_of(pod)))


def _without_lost_pods(context: Context, pods: Sequence[Mapping[str, Any]]) -> Sequence[Mapping[str, Any]]:
    """A Pod on a dead node stays Terminating. Whether it can still write is for the check `target-is-quiet`, or for the operator to say."""
    deadlines = [datetime.fromisoformat(time) for pod in pods if (time := pod["metadata"].get("deletionTimestamp"))]
    if not deadlines or min(deadlines) > context.now():
        return pods
    ready = {node["metadata"]["name"] for node in context.list("target", "Node") if is_node_ready(node)}
    return [pod for pod in pods if "deletionTimestamp" not in pod["metadata"] or pod["spec"].get("nodeName") in ready]


def scale(side: Side, inventory: AppInventory, *, up: bool, required_checks: tuple[str, ...] = (), switchover: bool = False) -> list[Scale | Suspend]:
    """One step for each member of an app. Databases start first and stop last; the others start in their order and stop in the reverse.

    `switchover`: new data is on this side as soon as the app runs here, without a route that leads users to it.
    """
    databases = {(database.namespace, database.member) for database in inventory.databases}
    members = sorted(inventory.members, key=lambda member: (member.namespace, member.label) not in databases and member.kind != POSTGRES_CLUSTER)
    return [_scale(side, member, up=up, required_checks=required_checks, switchover=switchover) for member in (members if up else members[::-1])]


def _scale(side: Side, member: Member, *, up: bool, required_checks: tuple[str, ...], switchover: bool) -> Scale | Suspend:
    definition, stopped = workload_kind(member.kind), stopped_fields(member)
    place, options = (side, member.kind, member.namespace, member.name), (required_checks, switchover, member.qualified)
    if up and is_off(member):
        return KeepOff(*place, not up, stopped, *options)
    if definition.has_replicas:
        return Scale(*place, member.replicas if up else 0, *options)
    step = Operate if member.stopped else SuspendDaemonSet if member.kind == "DaemonSet" else Suspend
    return step(*place, not up, member.running if up else stopped, *options)


class TargetWorkloadStep(Step):
    """A step whose object is one workload on Talos."""

    name_format = "{kind}:target/{workload}/{namespace}/{member}"
    pod_start = PodStart.AWAITED
    workload: str  # its kind
    namespace: str
    member: str

    def ref(self, context: Context) -> Ref:
        return Ref("target", self.workload, self.namespace, self.member)
