"""Workloads: starts and stops them, and waits for their Pods."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, ClassVar

from portkey_migrate.model import AppInventory, Change, Fields, Observation, Ref, Side
from portkey_migrate.results import CheckResult, not_yet, ok
from portkey_migrate.steps import Step
from portkey_migrate.systems.context import Context, is_node_ready, is_ready
from portkey_migrate.systems.node_liveness import allow_silent_node, record_nodes
from portkey_migrate.systems.pod_problems import LogExcerpt, explain, log_excerpts
from portkey_migrate.systems.workloads import REPLICAS, WORKLOADS


@dataclass(frozen=True)
class Scale(Step):
    """Sets the replicas of a workload."""

    kind: ClassVar[str] = "scale"
    timeout: ClassVar[float] = 300.0
    starts_together: ClassVar[bool] = True
    side: Side
    workload: str  # a kind with replicas
    namespace: str
    member: str
    to: int
    required_checks: tuple[str, ...] = ()
    switchover: bool = False  # see `scale`

    @property
    def name(self) -> str:
        return f"scale-{'up' if self.to else 'to-0'}:{self.side}/{self.member}"

    @property
    def effect(self) -> str:
        return f"{'starts' if self.to else 'stops'}:{self.side}"

    @property
    def undoes_any_value(self) -> bool:
        """An autoscaler or a person may have scaled the app while it ran on Talos."""
        return self.side == "target" and self.to > 0

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, self.workload, self.namespace, self.member)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {REPLICAS: self.to}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after is None:
            return super().verify(change, context)
        return _pods_match(change, context, change.after[REPLICAS])

    def log_excerpts(self, change: Change, context: Context) -> Sequence[LogExcerpt]:
        starts = change.after is not None and change.after[REPLICAS] > 0
        return log_excerpts(context, change.ref, context.pods(change.ref)) if starts else ()


@dataclass(frozen=True)
class Suspend(Step):
    """Stops a workload that has no replicas, such as a CronJob or an object of an operator, or lets it run again."""

    kind: ClassVar[str] = "suspend"
    timeout: ClassVar[float] = 900.0  # a Job that is running is not interrupted
    side: Side
    workload: str
    namespace: str
    member: str
    on: bool
    fields: Mapping[str, Any]  # the wanted values
    required_checks: tuple[str, ...] = ()
    switchover: bool = False  # see `scale`

    @property
    def name(self) -> str:
        return f"{'suspend' if self.on else 'unsuspend'}:{self.side}/{self.workload}/{self.member}"

    @property
    def effect(self) -> str:
        return f"{'stops' if self.on else 'starts'}:{self.side}"

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, self.workload, self.namespace, self.member)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return self.fields

    def verify(self, change: Change, context: Context) -> CheckResult:
        result = super().verify(change, context)
        stopped = WORKLOADS[self.workload].stopped
        if not result.passes or change.after != stopped:
            return result
        return _pods_match(change, context, 0)


def _pods_match(change: Change, context: Context, replicas: int) -> CheckResult:
    pods = context.pods(change.ref)
    if context.rolling_back and change.ref.system == "target" and not replicas:
        pods = _without_lost_pods(context, pods)
    # No Pod may exist at all: one that is Terminating can still write.
    finished = not pods if replicas == 0 else len(pods) == replicas and all(is_ready(pod) for pod in pods)
    values = {"wanted": replicas, "pods": len(pods), "ready": sum(is_ready(pod) for pod in pods)}
    if finished:
        where = sorted({pod["spec"].get("nodeName", "") for pod in pods})
        return ok(f"{replicas} of {replicas} Pods ready on {', '.join(where)}" if replicas else "all Pods have ended", **values)
    watch = Ref(change.ref.system, "Pod", change.ref.namespace, "")
    if replicas:
        why, command = explain(context, change.ref, pods)
        message = f"{values['ready']} of {replicas} Pods ready, {len(pods)} created{f': {why}' if why else ''}"
        return not_yet(message, watch=watch, waits_for="Pods to be ready", **values).changed(fix=command)
    result = not_yet(f"{len(pods)} Pods have not ended", watch=watch, waits_for="Pods to end", **values)
    if change.ref.system != "source":
        return result
    record_nodes(context, "source", pods)
    return allow_silent_node(context, result)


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
    out: list[Scale | Suspend] = []
    databases = {(database.namespace, database.member) for database in inventory.databases}
    members = sorted(inventory.members, key=lambda member: (member.namespace, member.name) not in databases)
    for member in members if up else members[::-1]:
        place = side, member.kind, member.namespace, member.name
        if WORKLOADS[member.kind].has_replicas:
            out.append(Scale(*place, member.replicas if up else 0, required_checks, switchover))
        else:
            out.append(Suspend(*place, not up, member.running if up else WORKLOADS[member.kind].stopped, required_checks, switchover))
    return out
