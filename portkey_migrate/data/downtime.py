"""Estimates how long one app is down, or everything if all machines are converted at once."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any, NamedTuple

from portkey_migrate.core.model import EXPORTED, Plan, value_at

# Seconds, as measured in the lab. Only the time for the files is measured on the clusters of the operator.
_STOP = 25.0  # until apps that stop side by side have ended
_START = 45.0  # until apps that start side by side answer
_BACKUP = 145.0  # until these have a backup on Talos. The next apps wait for that
_VM, _MACHINE = 240.0, 200.0  # until one has Talos
_CLUSTER = 50.0  # until the new API server answers
_COMMANDS = 18.0  # for the commands of one task
_LONG_TASKS = {"storage-carries-a-write": 90.0, "storage-keeps-a-write": 30.0}
_RESTORE = 2.0  # times the duration of a backup: a restore writes the files, and reads them again to compare them. So does the last export
#: Seconds of the downtime of one app that cannot be measured before: its Pods end, new ones are created, and users are routed to them.
STOP_AND_ROUTE = 4.0
#: The same for a cluster of CloudNativePG: the operator shuts both servers down and replaces the Pod of the replica, and a node renews its Lease.
PROMOTION = 20.0
#: A Pod that became ready later than this after its start may have been ready before: Kubernetes only keeps the time of the latest change.
_LONGEST_START = 900.0


def seconds_until_rollback(limit: float, rollback_seconds: float) -> float:
    """How much of the limit a move may use. The rest is kept for its automatic rollback."""
    return max(limit - rollback_seconds, limit / 2)


def smallest_limit(seconds: float, rollback_seconds: float) -> float:
    """The limit that leaves a move this much time."""
    return min(seconds + rollback_seconds, 2 * seconds)


def seconds_to_start(pods: Iterable[Mapping[str, Any]]) -> float | None:
    """How long the slowest of these Pods took from the start of its programs until it was ready. None: no Pod shows it."""
    return max((seconds for pod in pods if (seconds := _seconds_to_start(pod)) is not None), default=None)


def _seconds_to_start(pod: Mapping[str, Any]) -> float | None:
    """Without the pulls of its images, which a move does ahead."""
    conditions = value_at(pod, "status.conditions") or ()
    ready = next((found.get("lastTransitionTime") for found in conditions if (found["type"], found["status"]) == ("Ready", "True")), None)
    started = max(
        filter(None, (value_at(status, "state.running.startedAt") for status in value_at(pod, "status.containerStatuses") or ())), default=""
    )
    if not ready or not started or _between(started, ready) > _LONGEST_START:
        return None
    runs = (value_at(status, "state.terminated") or {} for status in value_at(pod, "status.initContainerStatuses") or ())
    return _between(started, ready) + sum(_between(run["startedAt"], run["finishedAt"]) for run in runs if run.get("startedAt"))


def _between(start: str, end: str) -> float:
    return max((datetime.fromisoformat(end) - datetime.fromisoformat(start)).total_seconds(), 0.0)


class Part(NamedTuple):
    """One part of the downtime."""

    what: str
    seconds: float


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
        Part(
            f"install Talos on {len(machines)} machine{'s' if len(machines) > 1 else ''}",
            sum(_VM if one.vm else _MACHINE for one in machines) + _CLUSTER,
        ),
        Part("install what the apps need", commands),
        Part("restore the files", _RESTORE * reading),
        Part("start the apps", _START + (batches - 1) * (_BACKUP if has_backups else _START)),
    ]
    return sorted((part for part in parts if part.seconds), key=lambda part: -part.seconds)
