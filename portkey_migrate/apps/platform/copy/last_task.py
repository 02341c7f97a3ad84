"""The task that copies, when K3s is about to end, the objects with which both clusters would act on an outside system."""

from portkey_migrate.apps.copies.platform_records import read_records
from portkey_migrate.apps.platform.copy.operator_state import operator_state_of
from portkey_migrate.apps.platform.copy.task import COPY_PLATFORM_TASK
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.items import Check, Confirm, Recipe
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import COPY_WHAT_ACTS_OUTSIDE, CopiedObjects
from portkey_migrate.core.recipes import Method, nothing_to_undo
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import read_cluster, short_kind
from portkey_migrate.inspection.objects.object_rules import in_order
from portkey_migrate.inspection.platform.planned_copy import read_fates

_SHOWN = 8


def objects_of_task(context: Context) -> CopiedObjects:
    """Those that Talos lacks, or has from an earlier run. GitOps can have created the others."""
    records = read_records(context)
    last = read_fates(context).last
    missing = last.difference(read_cluster(context, "target")) if last and context.has_target else last
    keys = missing | last.intersection((*records.copies, *records.unrecorded))
    return CopiedObjects(in_order(sorted(map(str, keys))), operator_state=operator_state_of(keys, context))


def _forward(task: Task, found: CopiedObjects | None) -> Recipe:
    if found is None or not found.objects:
        return {"done": []}
    keys = [key._replace(kind=short_kind(key)) for key in map(ObjectKey.parse, found.objects)]
    names = listed([key.as_in_plans for key in keys if key.kind not in ("Secret", "ConfigMap")] or [key.as_in_plans for key in keys], _SHOWN)
    question = f"Both clusters will act on {names} until K3s is off. To give one up, add it to `leave-behind.objects`. Copy them now?"
    items = COPY_PLATFORM_TASK.forward(task, found)["done"]
    return {"done": [Confirm(question), *(item for item in items if item != Check("platform-can-be-copied"))]}


COPY_WHAT_ACTS_OUTSIDE_TASK = Method(
    COPY_WHAT_ACTS_OUTSIDE,
    _forward,
    nothing_to_undo,
    words={"moves": "asks, and copies the objects that act outside the cluster, such as Velero's Schedules", "back": "the copies stay"},
    kind="task",
    expiry_checks=("copies-are-current",),
    follows_k3s=True,
)
