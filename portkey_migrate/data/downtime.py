"""How long an app will be down while its data moves, or all apps if the machines are converted at once: the estimate, and its check."""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from portkey_migrate.apps.after_start.workloads import waits_for_a_person
from portkey_migrate.apps.pods.attachments import attached_nodes, nodes_of_start
from portkey_migrate.apps.workloads.running_app import pods_of
from portkey_migrate.apps.workloads.scaling import Scale
from portkey_migrate.apps.workloads.slow_ends import certain_delays, grace_period, has_stop_hook
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.conditions import condition_holds, condition_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import OWNERS
from portkey_migrate.core.hints import FileEdit, Fix, arguments
from portkey_migrate.core.model import EXPORTED, Plan, value_at
from portkey_migrate.core.model.estimates import Estimate, Part, named
from portkey_migrate.core.model.kept_files import finished_pass
from portkey_migrate.core.model.results import CheckResult, Details, Marks, block, ok, skip, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import as_in_a_plan, count, duration
from portkey_migrate.data.copy.copies import TIMED, Pass, copies_of, last_start
from portkey_migrate.inspection.storage.postgres import seconds_to_shut_down

# ---- the estimate ----

# Seconds, as measured in the lab. Only the time for the files is measured on the clusters of the operator.
_STOP = 25.0  # until apps that stop side by side have ended
_START = 45.0  # until apps that start side by side answer
_BACKUP = 145.0  # until these have a backup on Talos. The next apps wait for that
_VM, _MACHINE = 240.0, 200.0  # until one has Talos
_CLUSTER = 50.0  # until the new API server answers
_COMMANDS = 18.0  # for the commands of one task
_LONG_TASKS = {"storage-carries-a-write": 90.0, "storage-keeps-a-write": 30.0}
_RESTORE = 2.0  # times the duration of a backup: a restore writes the files, and reads them again to compare them. So does the last export
#: Seconds of the downtime that cannot be measured before, for each workload: its Pods end, new ones are created, and users are routed to them.
STOP_AND_ROUTE = 4.0
#: The same for a cluster of CloudNativePG: the operator shuts both servers down and replaces the Pod of the replica, and a node renews its Lease.
PROMOTION = 20.0
#: A Pod that became ready later than this after its start may have been ready before: Kubernetes only keeps the time of the latest change.
_LONGEST_START = 900.0
_AFTER_A_RESTART = 60.0  # seconds in which a kubelet that has started again finds its Pods ready
_DIVERSION = 3.0  # seconds before the first stop, in which new connections are led to the relays
_REATTACH = 10.0  # seconds until a volume of Ceph has left one cluster and reached the other, as in the lab
#: Seconds until a Pod has a volume that attaches, if the Pod before it was on the same node (facts/kubernetes#attaching-volumes).
ATTACHMENT = 15.0
_CHANGE_OF_NODE = 30.0  # the same if it was on another node


def seconds_until_rollback(limit: float, rollback_seconds: float) -> float:
    """How much of the limit a move may use. The rest is kept for its automatic rollback."""
    return max(limit - rollback_seconds, limit / 2)


def smallest_limit(seconds: float, rollback_seconds: float) -> float:
    """The limit that leaves a move this much time."""
    return min(seconds + rollback_seconds, 2 * seconds)


def seconds_to_start(pods: Iterable[Mapping[str, Any]]) -> float | None:
    """How long the slowest of these Pods took from the start of its programs until it was ready. None: no Pod shows it."""
    return max((seconds for pod in pods if (seconds := _seconds_to_start(pod)) is not None), default=None)


def _start_of_app(context: Context, pods: Sequence[Mapping[str, Any]]) -> float | None:
    """None also for an app that needs a person: its Pods show how long that person was away."""
    return None if waits_for_a_person(context, pods) else seconds_to_start(pod for pod in pods if not _is_ready_since_a_restart(context, pod))


def _is_ready_since_a_restart(context: Context, pod: Mapping[str, Any]) -> bool:
    """Whether a slow start only seems so. A kubelet that starts again probes all its Pods anew, so they become ready together."""
    if (_seconds_to_start(pod) or 0.0) <= _AFTER_A_RESTART:
        return False
    name = pod["spec"].get("nodeName")
    ready = _ready_since(pod)
    nodes = (node for node in context.list("source", "Node") if node["metadata"]["name"] == name)
    beside = (other for other in context.list("source", "Pod") if other["spec"].get("nodeName") == name)
    old = (other for other in beside if last_start(other) and _between(last_start(other), ready) > _LONGEST_START)
    times = filter(None, map(_ready_since, (*nodes, *old)))
    return any(_between(time, ready) + _between(ready, time) <= _AFTER_A_RESTART for time in times)


def _ready_since(pod_or_node: Mapping[str, Any]) -> str:
    return condition_of(pod_or_node, "Ready").get("lastTransitionTime") or "" if condition_holds(pod_or_node, "Ready") else ""


def _seconds_to_start(pod: Mapping[str, Any]) -> float | None:
    """Without the pulls of its images, which a move does ahead."""
    ready = _ready_since(pod)
    started = last_start(pod)
    if not ready or not started or _between(started, ready) > _LONGEST_START:
        return None
    runs = (value_at(status, "state.terminated") or {} for status in value_at(pod, "status.initContainerStatuses") or ())
    return _between(started, ready) + sum(_between(run["startedAt"], run["finishedAt"]) for run in runs if run.get("startedAt"))


def _between(start: str, end: str) -> float:
    return max((datetime.fromisoformat(end) - datetime.fromisoformat(start)).total_seconds(), 0.0)


def estimate(plan: Plan, volumes: Iterable[Mapping[str, Any]], *, has_backups: bool) -> list[Part]:
    """The parts, the longest first. `volumes`: the seconds of the first export of each. `has_backups`: whether apps are backed up on Talos."""
    rows = [row for phase in plan.phases for row in phase.items]
    first = next((n for n, row in enumerate(rows) if any(item.to == EXPORTED for item in row)), 0)
    tasks = [[plan.tasks[item.subject[5:]] for item in row if item.subject.startswith("task/")] for row in rows[first:]]
    commands = sum(_COMMANDS for row in tasks if any(task.commands.run for task in row)) + sum(
        _LONG_TASKS.get(one.name, 0.0) for row in tasks for one in row
    )
    machines = [node for node in plan.nodes.values() if node.new is None]
    batches, reading = math.ceil(len(plan.apps) / plan.at_once["cutover"]), sum(float(one["seconds"]) for one in volumes)
    parts = [
        Part("stop the apps", batches * _STOP),
        Part("export what has changed", _RESTORE * reading),
        Part(f"install Talos on {count(len(machines), 'machine')}", sum(_VM if node.vm else _MACHINE for node in machines) + _CLUSTER),
        Part("install what the apps need", commands),
        Part("restore the files", _RESTORE * reading),
        Part("start the apps", _START + (batches - 1) * (_BACKUP if has_backups else _START)),
    ]
    return sorted((part for part in parts if part.seconds), key=lambda part: -part.seconds)


# ---- the checks ----


@dataclass(frozen=True)
class MeasuredStart(Details):
    pod_seconds: float = 0.0  # the longest start or grace period of a Pod on K3s
    has_probes: bool = False  # each container says when it has started


@dataclass(frozen=True)
class _MeasuredStop(Details):
    delay_seconds: float = 0  # for which the Pods are known to delay their end


_RESERVE = 1.5  # of the limit that a refusal proposes: one measurement is not exact


@check(scenario="copy-too-slow", when="moving", sources="facts/kubernetes#downward-api")
def downtime_fits_the_limit(context: Context) -> CheckResult:
    """The copy Pods are ready, and their latest pass, a CloudNativePG checkpoint and the app's stop and start fit into the downtime limit."""
    inventory, passes = inventory_of(context), []
    for volume in inventory.copied:
        if why := copies_of(context).why_lost(Pass(volume.namespace, volume.claim, "source", TIMED)):
            again = Fix("start new Pods", f"migrate advance {arguments(context.subject)}")
            return block(f"the last pass of {volume.label} would have to read all files again, because {why}", again, cluster="both")
        timed = finished_pass(context.results.get(f"copy-{TIMED}:source/{volume.label}"))
        if timed.seconds is None:
            return warn(f"the time of a pass of {volume.label} is not known", cluster="both")
        passes.append(timed.seconds)
    of_data = [Part("copy", max(passes))] if passes else []
    if attachment := _seconds_to_attach(context):
        of_data.append(Part("attach", attachment))
    pods = pods_of(context, "source")
    for cluster in inventory.replicated:  # each starts before the next one, and all before the app
        instances = context.pods(cluster.ref("source"))
        seconds = PROMOTION + seconds_to_shut_down(context, cluster.ref("target")) + (seconds_to_start(instances) or 0.0)
        of_data.append(Part(f"database {cluster.name}", seconds))
        pods = [pod for pod in pods if pod not in instances]
    stop = _MeasuredStop.of(context.migration.passed_entry_check(context.subject, "stop-fits-the-limit")) or _MeasuredStop()
    parts = _parts_of_a_move(context, stop.delay_seconds, of_data, _start_of_app(context, pods))
    return _with_estimate(context, against_limit(context, sum(part.seconds for part in parts), named(parts)), parts)


def _seconds_to_attach(context: Context) -> float:
    """The time for the copied volumes, which attach side by side. Their receivers have them now."""
    seconds = [0.0]
    for volume in inventory_of(context).copied:
        if nodes := attached_nodes(context, "target", volume.namespace, volume.claim):
            stays = nodes == nodes_of_start(context, "target", volume.namespace, volume.claim)
            seconds.append(ATTACHMENT if stays else _CHANGE_OF_NODE)
    return max(seconds)


def _parts_of_a_move(context: Context, delay: float, of_data: Sequence[Part], start: float | None) -> list[Part]:
    """`delay`: of the stop. `start`: as measured on K3s."""
    inventory = inventory_of(context)
    workloads = max(sum(bool(member.replicas) for member in inventory.members) - len(inventory.replicated), 1)
    assumed = workloads * STOP_AND_ROUTE / 2
    diversion = _DIVERSION if inventory.connections_can_wait else 0.0
    starting = Part("start at least", assumed) if start is None else Part("start", assumed + start)
    stop = "stop at least" if any(map(has_stop_hook, pods_of(context, "source"))) else "stop"
    return [Part(stop, diversion + assumed + delay), *of_data, starting]


def _with_estimate(context: Context, result: CheckResult, parts: Sequence[Part]) -> CheckResult:
    """Adds the values for `journal/expected_downtime.py`. The time for Ceph is too uncertain to refuse a move, so it counts only here."""
    inventory = inventory_of(context)
    if inventory.images:
        parts = [*parts[:-1], Part("volumes", _REATTACH), parts[-1]]
    asks = context.app is not None and (context.app.while_stopped or context.app.after_start)
    needs_hands = asks or any(disk.target_node != disk.node for disk in inventory.disks)
    estimate = Estimate(parts, bool(needs_hands))
    return result.having(details=estimate).having(details=estimate.summary)


@check(reads=("source",), real_case="test_starts.py::test_slow_app_moves_and_returns", sources="facts/kubernetes#terminating-pods")
def start_fits_the_limit(context: Context) -> CheckResult:
    """The app's startup time on K3s fits into the downtime limit. It is recorded, so that a move and a rollback wait long enough for the Pods."""
    pods = pods_of(context, "source")
    start, grace = _start_of_app(context, pods), max(map(grace_period, pods), default=0)
    result = against_limit(context, start or 0.0, _started(start))
    if context.rollback_seconds and not result.passes:  # a method without downtime keeps no time for a rollback
        return result
    has_probes = all(container.keys() & {"readinessProbe", "startupProbe"} for pod in pods for container in pod["spec"]["containers"])
    return ok(_started(start), cluster="source", details=MeasuredStart(max(start or 0.0, grace), has_probes))


@check(
    reads=("source",),
    real_case="test_ordinary_apps.py::test_pod_that_ends_slowly",
    sources="facts/kubernetes#pods-that-end-slowly",
    probes=True,
)
def stop_fits_the_limit(context: Context) -> CheckResult:
    """No Pod of the app is known to end too slowly for the limit. A grace period that would allow it is a warning."""
    if context.app is None or not context.app.outage or not context.rollback_seconds:
        return skip("the app has no downtime with a limit", cluster="source")
    # The Pods of one workload end together, and the workloads one after the other.
    inventory = inventory_of(context)
    pods = [pod for member in inventory.members if member.kind in OWNERS for pod in context.pods(member.ref("source"))[:1]]
    allowed = seconds_until_rollback(context.app.outage, context.rollback_seconds)
    start = _start_of_app(context, pods) or 0.0
    always_fits = start + sum(map(grace_period, pods)) <= allowed
    moves_next = context.app.moves_alone and context.migration.reached(context.subject, "prepared")
    result = ok("the grace periods of its Pods fit into the limit", cluster="source")
    if always_fits and not moves_next:  # the delays cost a command in each container
        return result
    delays = [max(of_pod) for pod in pods if (of_pod := list(certain_delays(context, pod)))]
    if not always_fits:
        result = _judge_slow_stop(context, start, delays, max(map(grace_period, pods)), allowed)
    delay = sum(seconds for seconds, _ in delays)
    if moves_next and not (inventory.copied or inventory.replicated):  # for those, `downtime-fits-the-limit` knows more
        result = _with_estimate(context, result, _parts_of_a_move(context, delay, (), _start_of_app(context, pods_of(context, "source"))))
    return result.having(details=_MeasuredStop(delay))


def _judge_slow_stop(context: Context, start: float, delays: Sequence[tuple[int, str]], longest: int, allowed: float) -> CheckResult:
    """A refusal names the longest part first. `longest`: of the grace periods."""
    parts = sorted([*delays, *([(start, _started(start))] if start else [])], reverse=True)
    result = against_limit(context, sum(seconds for seconds, _ in parts), "; ".join(why for _, why in parts))
    if delays and not result.passes:
        return result
    if longest > allowed:
        what = f"a Pod has a grace period of {duration(longest)}. If it needs more than {duration(allowed)} to end, the move is rolled back"
        return warn(what, "if it ends slowly, raise `outage` in phases/apps.yaml", cluster="source")
    return ok("no Pod is known to end too slowly", cluster="source")


def seconds_for_pods(context: Context, *, are_ready: bool = False) -> float:
    """The time for a start or a stop. Pods that `are_ready` need it only if they lack a probe, because they are then ready before they answer."""
    # If all apps move at once, their limit is hours, for which one broken app must not keep the others waiting.
    limit = context.app.outage if context.app is not None and context.app.moves_alone else 0.0
    measured = MeasuredStart.of(context.migration.passed_entry_check(context.subject, "start-fits-the-limit")) or MeasuredStart()
    return 0.0 if are_ready and measured.has_probes else max(Scale.timeout, limit, 2 * measured.pod_seconds)


def against_limit(context: Context, total: float, parts: str) -> CheckResult:
    limit = context.app.outage if context.app is not None else 0.0
    allowed = seconds_until_rollback(limit, context.rollback_seconds)
    values: Marks = {"value": round(total, 1), "threshold": allowed, "cluster": "both"}
    if limit and total > allowed:
        minutes = math.ceil(smallest_limit(total * _RESERVE, context.rollback_seconds) / 60)
        return block(
            f"the downtime would be about {duration(math.ceil(total))} ({parts}). With the limit of {as_in_a_plan(limit)}, `migrate` would roll back "
            f"after {duration(allowed)}",
            FileEdit(to_copy=f"phases/apps.yaml: outage: {as_in_a_plan(minutes * 60)}"),
            **values,
        )
    return ok(parts, **values)


def _started(seconds: float | None) -> str:
    """Kubernetes records whole seconds."""
    if seconds is None:
        return "the app's startup time is not known"
    return f"the app started in {duration(seconds) if seconds else 'less than 1s'}"
