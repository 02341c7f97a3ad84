"""The copy of the platform as a context sees it: the fates under its plan, and its tasks with the objects that they will copy."""

from collections.abc import Iterable
from dataclasses import replace
from itertools import chain

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import OWNERS
from portkey_migrate.core.model import Plan, Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.tasks import COPY_PLATFORM
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.platform.components import Terms
from portkey_migrate.inspection.platform.fates import DEFINITION, Fates, named_in_copies
from portkey_migrate.systems.kube import kube_of


def has_copy_task(tasks: Iterable[Task]) -> bool:
    return any(task.method == COPY_PLATFORM for task in tasks)


def is_platform_copied(context: Context) -> bool:
    return has_copy_task(context.plan.tasks.values()) and context.migration.reached(f"task/{COPY_PLATFORM}", "done")


def terms_of(plan: Plan, on_talos: ClusterObjects) -> Terms:
    return Terms(
        tasks=[*plan.tasks.values()],
        left=plan.left_components,
        carried=plan.carried_components,
        installed_apps={name for name, app in plan.apps.items() if app.installed},
        not_copied=plan.not_copied,
        on_talos=on_talos,
        has_copy_task=has_copy_task(plan.tasks.values()),
        moves_at_once=plan.moves_at_once,
    )


def read_fates(context: Context) -> Fates:
    """The fates under the plan of a context. They are kept until the context is refreshed."""

    def read() -> Fates:
        assignment = read_assignment(context)
        lists = [readable(context, "target", kind) or () for kind in (*OWNERS, "StorageClass") if context.has_target]
        if lists and any(map(assignment.deployers.release_of, assignment.index.of_kind(DEFINITION))):
            lists.append(kube_of(context, "target").definitions())
        return Fates(assignment, terms_of(context.plan, ClusterObjects.from_manifests(chain.from_iterable(lists))))

    return context.remembered("fates", read)


def with_copies(tasks: Iterable[Task], context: Context) -> list[Task]:
    """The tasks, of which `copy-platform` has in `copies` what it would copy now."""
    return [replace(task, copies=_names(context)) if task.method == COPY_PLATFORM else task for task in tasks]


def _names(context: Context) -> tuple[str, ...]:
    return context.remembered("copies of the platform", lambda: tuple(map(str, read_fates(context).to_copy)))


def copied_by_the_plan(context: Context) -> set[ObjectKey]:
    """The objects that any task of the plan copies."""
    return named_in_copies(with_copies(context.plan.tasks.values(), context))
