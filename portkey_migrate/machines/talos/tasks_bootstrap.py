"""Task `bootstrap-etcd`: creates the new cluster on the first control plane that has Talos. From then on, commands connect to it."""

from __future__ import annotations

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.items import Check, Recipe, undo
from portkey_migrate.core.model import Plan, Task
from portkey_migrate.core.recipes import Method
from portkey_migrate.machines.talos.steps import Bootstrap, FetchKubeconfig, PinTarget

#: The name of the method, by which a plan has such a task.
BOOTSTRAP = "bootstrap-etcd"


def task_of(plan: Plan) -> str:
    """The name of the task that creates the target. "": the plan has none, so the target exists."""
    return next((task.name for task in plan.tasks.values() if task.method == BOOTSTRAP), "")


def has_lost_all_machines(plan: Plan, context: Context) -> bool:
    """Whether the plan has created the target, and no machine has Talos any more."""
    task = task_of(plan)
    return bool(task) and context.reached(f"task/{task}", "done") and not any(context.reached(f"node/{node}", "installed") for node in plan.nodes)


def forward(task: Task, inventory: None) -> Recipe:
    return {
        "done": [
            Check("talosctl-has-the-machines-version"),
            Check("talos-runs-from-its-disk"),
            Check("talos-secrets-are-backed-up"),
            Bootstrap(),
            Check("talos-is-bootstrapped"),
            FetchKubeconfig(),
            Check("target-api-answers"),
            PinTarget(),
        ]
    }


def back(task: Task, inventory: None) -> Recipe:
    """The etcd cluster ends with its machine. Until then, a repeated task finds it and continues with it."""
    return {"todo": undo([FetchKubeconfig(), PinTarget()])}


BOOTSTRAP_TASK = Method(
    BOOTSTRAP,
    forward,
    back,
    rollback_seconds=0.0,
    outage_states=(),
    words={
        "moves": "creates the etcd cluster of Talos, and connects migrate to the new cluster",
        "back": "the new cluster is no longer used, but runs until its machine is rolled back",
        "data": "none",
    },
    kind="task",
    rollback_checks=("target-is-unused",),
)
