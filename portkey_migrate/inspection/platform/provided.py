"""What the earlier tasks of a plan will provide for a subject. Each function `task_for_…` returns the name of such a task, or "".

Only a look at the whole plan counts on them, through `Context.tasks_ahead`. A move has none, so it is blocked by whatever is still missing.
"""

from collections.abc import Sequence
from itertools import chain, takewhile

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import OWNERS
from portkey_migrate.core.errors import Blocked, NotServed
from portkey_migrate.core.model import EXPORTED, PhaseItem, Plan, Ref, Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.core.model.known_products import of_driver, products_of_kind
from portkey_migrate.core.model.results import CheckResult, block, skip
from portkey_migrate.core.model.tasks import COPY_PLATFORM
from portkey_migrate.inspection.platform.components import installs
from portkey_migrate.inspection.platform.planned_copy import with_copies

_ON_K3S = ("prepared", "quiesced", EXPORTED)  # the states of an app before it needs Talos, if everything moves at once


def _subjects_before(context: Context, subject: str) -> list[str]:
    plan = context.plan
    earlier: list[str] = []
    for row in chain.from_iterable(phase.items for phase in plan.phases):
        if any(item.subject == subject and (not plan.moves_at_once or item.to not in _ON_K3S) for item in row):
            break
        earlier += [item.subject for item in row]
    return earlier


def items_before_move(plan: Plan, subject: str) -> list[PhaseItem]:
    """The items that the phases have before the move of an app. Its own preparation does not end the list."""
    items = (item for phase in plan.phases for item in chain.from_iterable(phase.items))
    return [*takewhile(lambda item: item.subject != subject or item.to == "prepared", items)]


def tasks_before(context: Context, subject: str) -> list[Task]:
    """The tasks that the phases have before a subject arrives on Talos, and that are not done."""
    earlier = _subjects_before(context, subject)
    tasks = (task for name, task in context.plan.tasks.items() if f"task/{name}" in earlier and not context.migration.reached(f"task/{name}", "done"))
    return with_copies(tasks, context)


def look_ahead(context: Context, subject: str) -> None:
    """Lets the checks in a context count on the tasks and the machines that come before a subject."""
    earlier = _subjects_before(context, subject)
    context.tasks_ahead = tasks_before(context, subject)
    context.machines_ahead = [name for name in context.plan.nodes if f"node/{name}" in earlier]


# ---- which task ----


def task_for_method(tasks: Sequence[Task], method: str) -> str:
    """`method`: that of a built-in task, or the id of the check that a task waits for."""
    return next((task.name for task in tasks if method in (task.method, task.text, task.commands.done)), "")


def task_for_kind(tasks: Sequence[Task], name: str) -> str:
    """The task that copies the definition of a kind, or installs the product that has it."""
    group, kind = group_and_kind(name)
    words = _words_of(f"{kind}.{group}")
    copying = (task.name for task in tasks if _copies_definition(task, group, kind))
    return next(copying, "") or next((task.name for task in tasks if installs(task, *words)), "")


def _copies_definition(task: Task, group: str, kind: str) -> bool:
    """Only the names of CRDs are known, and a plural can be irregular. The copy of the platform takes those of a group together."""
    names = (key.name.partition(".") for key in map(ObjectKey.parse, task.copies) if key.kind == "CustomResourceDefinition")
    copied = {plural for plural, _, its_group in names if its_group == group}
    stem = kind.lower().removesuffix("y")
    return bool(copied) if task.method == COPY_PLATFORM else any(stem + ending in copied for ending in ("", "s", "es", "ys", "ies"))


def task_for_product(tasks: Sequence[Task], name: str) -> str:
    """`name`: of a group or a driver. The name of a copied workload counts too, so the result may only postpone a check."""
    words = _words_of(name)
    return next((task.name for task in tasks if installs(task, *words) or _copies_product(task, name, words)), "")


def _words_of(name: str) -> list[str]:
    """The names of the products that have a kind, a group or a driver. An unknown product is taken to be named after its domain."""
    of_volumes, _ = of_driver(name)
    if known := [of_volumes] if of_volumes is not None else products_of_kind(name):
        return [*chain.from_iterable(product.words for product in known)]
    return [] if name.endswith("k8s.io") else name.split(".")[-2:-1]


def _copies_product(task: Task, name: str, words: Sequence[str]) -> bool:
    """Whether a task copies a CSI driver of this name, or a workload that is named after its product."""
    keys = map(ObjectKey.parse, task.copies)
    return any(key == ("CSIDriver", "", name) or (key.kind in OWNERS and any(word in key.name for word in words)) for key in keys)


def task_for_class(context: Context, kind: str, name: str) -> str:
    """The task that copies a StorageClass or a VolumeSnapshotClass of K3s, or installs its driver."""
    tasks = context.tasks_ahead
    if not tasks or not name:
        return ""
    if copying := next((task.name for task in tasks if ObjectKey(kind, "", name) in map(ObjectKey.parse, task.copies)), ""):
        return copying
    on_k3s = context.get(Ref("source", kind, "", name)).object
    return task_for_product(tasks, value_at(on_k3s, "provisioner") or value_at(on_k3s, "driver") or name)


def task_for_pool(tasks: Sequence[Task]) -> str:
    """The task that gives Talos addresses for its Services."""
    with_pool = (task for task in tasks if installs(task, "metallb") or "ciliumloadbalancerippool" in str(task.commands.done))
    return next((task.name for task in with_pool), "")


# ---- results ----


def pending(task: str, what: str) -> CheckResult:
    """The result of a check that can be decided only after a task."""
    return skip(f"waits for the task {task}: {what}")


def counting_on_tasks(context: Context, methods: Sequence[str], result: CheckResult) -> CheckResult:
    """The result of a check as it counts, if a task with one of these methods makes it pass."""
    tasks = (task_for_method(context.tasks_ahead, method) for method in methods if result.verdict == "block")
    return next((pending(task, result.message) for task in tasks if task), result)


def result_of_refusal(context: Context, error: Blocked) -> CheckResult:
    """The result of a check that has raised an error. A kind that Talos lacks can also come from one of the owner's own tasks."""
    refusal = block(error.what, error.advice)
    if not isinstance(error, NotServed) or error.side != "target":
        return refusal
    task = task_for_kind(context.tasks_ahead, error.kind)
    return pending(task, error.what) if task else refusal.until("time")
