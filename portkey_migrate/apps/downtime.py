"""Estimates how long everything is down if all machines are converted at once."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from portkey_migrate.model import EXPORTED, Plan

# Seconds, as measured in the lab. Only the time for the files is measured on the clusters of the operator.
_STOP = 25.0  # until apps that stop side by side have ended
_START = 45.0  # until apps that start side by side answer
_BACKUP = 145.0  # until these have a backup on Talos. The next apps wait for that
_VM, _MACHINE = 240.0, 200.0  # until one has Talos
_CLUSTER = 50.0  # until the new API server answers
_COMMANDS = 18.0  # for the commands of one task
_LONG_TASKS = {"storage-carries-a-write": 90.0, "storage-keeps-a-write": 30.0}
_RESTORE = 2.0  # times the duration of a backup: a restore writes the files, and reads them again to compare them. So does the last export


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
