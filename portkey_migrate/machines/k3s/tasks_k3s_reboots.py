"""Task `pause-k3s-reboots`: no machine of K3s reboots by itself. While etcd has two members, one reboot stops K3s."""

from __future__ import annotations

from portkey_migrate.core.items import Recipe, undo
from portkey_migrate.core.model import Task
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import Step
from portkey_migrate.machines.k3s.reboots import LockKured, stop_updates


def _steps(task: Task) -> list[Step]:
    return [LockKured(), *(step for node in task.nodes for step in stop_updates(node))]


def forward(task: Task, inventory: None) -> Recipe:
    return {"done": _steps(task)}


def back(task: Task, inventory: None) -> Recipe:
    return {"todo": undo(_steps(task))}


PAUSE_REBOOTS_TASK = Method(
    "pause-k3s-reboots",
    forward,
    back,
    rollback_seconds=0.0,
    outage_states=(),
    words={"moves": "stops kured and automatic updates on the machines of K3s", "back": "starts them again", "data": "none"},
    kind="task",
)
