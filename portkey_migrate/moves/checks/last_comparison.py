"""Compares both clusters over all kinds before K3s ends. It names each object that Talos lacks although no reason keeps it on K3s."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from portkey_migrate.apps.copies.platform_records import read_records
from portkey_migrate.apps.copies.platform_repetition import AS_ADMINISTRATOR, how_to_repeat
from portkey_migrate.apps.objects.health import subject_of_the_platform
from portkey_migrate.apps.platform.copy.checks import names_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import FileEdit, Fix, file_lines
from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.model.tasks import COPY_PLATFORM, COPY_WHAT_ACTS_OUTSIDE, FINISH_TASK, CopiedObjects
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.deployers import is_deployer
from portkey_migrate.inspection.assignment.objects import ClusterObjects, read_cluster
from portkey_migrate.inspection.objects.object_rules import is_still_to_copy, rule_of
from portkey_migrate.inspection.platform.fates import Fates
from portkey_migrate.inspection.platform.one_cluster import is_built_in
from portkey_migrate.inspection.platform.origins import is_helm_revision
from portkey_migrate.inspection.platform.planned_copy import is_platform_copied, read_fates
from portkey_migrate.inspection.platform.provided import task_for_method, tasks_before
from portkey_migrate.inspection.platform.shared_deployers import objects_of
from portkey_migrate.moves.checks.counterparts import Counterparts
from portkey_migrate.moves.checks.other_values import other_values

_SHOWN = 8


def missing_on_talos(context: Context) -> Iterator[CheckResult]:
    """What an unfinished task will bring does not count. Before Talos exists, only the objects without any fate do."""
    fates = read_fates(context)
    on_talos = read_cluster(context, "target") if is_compared(context) else None
    if on_talos is not None:
        fates = Fates(fates.assignment, replace(fates.terms, on_talos=on_talos))
        yield from _without_counterpart(fates, on_talos, context)
    is_known = on_talos is not None or context.plan.moves_at_once
    missing = [key for key in _missing(fates, on_talos, context) if (is_known and not fates.assignment.is_essential(key)) or key in fates.to_copy]
    was_copied = read_records(context).copies if missing else {}
    for (has_task, is_deleted), keys in grouped(
        ((key in fates.to_copy and fates.terms.has_copy_task, key in was_copied), key) for key in missing
    ).items():
        names = names_of(keys)
        if not has_task:
            fix = _add_task(keys, fates)
        elif is_deleted or not context.clusters_run_together:  # nothing changes in an export, so no repetition is due
            fix = _again(context)
        else:
            fix = how_to_repeat(context)
        what = f"Talos lacks {listed(names, _SHOWN)}, and the plan gives no reason for that"
        yield report(context, "missing", names, what, fix, subject=subject_of_the_platform(context.plan), cluster="both")
    if on_talos is not None and is_platform_copied(context):
        yield from _not_compared(fates, on_talos, context)


def is_compared(context: Context) -> bool:
    """Whether Talos can be compared with K3s, or with its export after an all-at-once migration."""
    return context.clusters_run_together or (context.has_target and context.has_objects_of_k3s and "source" not in context.sides)


def _without_counterpart(fates: Fates, on_talos: ClusterObjects, context: Context) -> Iterator[CheckResult]:
    """The objects that are not copied, and for which Talos has nothing, or something with other values."""
    if _awaits_the_platform(context):
        return
    subject = subject_of_the_platform(context.plan)
    counterparts = Counterparts(fates, on_talos, context)
    absent = (key for key in _absent(fates, on_talos) if all(_is_committed(app, context) for app in fates.assignment.places[key].apps))
    lacking = (key for key in absent if fates.of(key).way in ("recreated", "replaced") and counterparts.is_lacking(key))
    for fix, keys in grouped((_how_to_get(key, fates), key) for key in lacking).items():
        what = f"Talos has no counterpart of {listed(names_of(keys), _SHOWN)}"
        yield report(context, "missing", names_of(keys), what, fix, subject=subject, cluster="both")
    yield from other_values(fates, on_talos, counterparts, context)


def _awaits_the_platform(context: Context) -> bool:
    """Whether this is a look ahead, in which a task has yet to copy or install the platform."""
    pending = tasks_before(context, context.subject) if context.subject != FINISH_TASK else []
    return any(task.method == COPY_PLATFORM or task.commands.run or task.name.startswith(("install-", "carry-")) for task in pending)


def _how_to_get(key: ObjectKey, fates: Fates) -> str:
    if is_deployer(key):
        return "run `migrate git`, commit what it writes, and wait until GitOps has applied it"
    if key in fates.assignment.index.workloads:
        return "install this component on Talos"
    if key in fates.assignment.index.owners:
        return "repair its controller on Talos; the events of its owner can say what that lacks"
    return "add it to `copies` of a task, and run that task"


def _not_compared(fates: Fates, on_talos: ClusterObjects, context: Context) -> Iterator[CheckResult]:
    """An object that no run of the task has had is new on K3s. The printed role for Talos lists too few kinds to tell whether Talos has it."""
    objects = fates.assignment.objects
    unread = {key for key in fates.to_copy if key.kind in on_talos.unread and not (key in objects and is_helm_revision(objects[key]))}
    if not unread:
        return
    runs = (run for run in context.migration.ever_recorded(f"task/{COPY_PLATFORM}") if isinstance(run, CopiedObjects))
    if new := sorted(unread.difference(ObjectKey.parse(name) for run in runs for name in (*run.objects, *run.later))):
        names = names_of(new)
        why = on_talos.unread[new[0].kind]
        what = f"`migrate` has not copied {listed(names, _SHOWN)}, and cannot list such objects on Talos ({why})"
        fix = AS_ADMINISTRATOR if why == "forbidden" else "start the workload on Talos that serves this kind"
        yield report(context, "missing", names, what, fix, subject=subject_of_the_platform(context.plan), cluster="both")


def _absent(fates: Fates, on_talos: ClusterObjects | None) -> Iterator[ObjectKey]:
    """Helm deletes old revisions."""
    for key, manifest in fates.assignment.objects.items():
        is_absent = on_talos is None or (key.kind not in on_talos.unread and is_still_to_copy(on_talos.get(key)))
        if is_absent and not (is_helm_revision(manifest) or is_still_to_copy(manifest)):
            yield key


def _missing(fates: Fates, on_talos: ClusterObjects | None, context: Context) -> Iterator[ObjectKey]:
    due = {*fates.to_copy} if is_platform_copied(context) else set()
    if COPY_WHAT_ACTS_OUTSIDE in context.plan.tasks and _is_overdue(COPY_WHAT_ACTS_OUTSIDE, context):
        due |= fates.last
    for key in _absent(fates, on_talos):
        way = fates.of(key).way
        if not way or (on_talos is not None and (key in due or (way == "moves" and _was_not_moved(key, fates, context)))):
            yield key


def _is_overdue(task: str, context: Context) -> bool:
    """Whether K3s would end now, with `migrate finish` or with its last server, although a task has not run."""
    is_the_end = context.subject == FINISH_TASK or context.subject.startswith("node/")
    return is_the_end and not (context.migration.reached(f"task/{task}", "done") or task_for_method(context.tasks_ahead, task))


def _was_not_moved(key: ObjectKey, fates: Fates, context: Context) -> bool:
    """Whether the apps of an object are committed, and neither their moves nor Git have brought it. Their owner can delete the others on Talos."""
    for app in fates.assignment.places[key].apps:
        inventory = context.migration.recorded(f"app/{app}") if _is_committed(app, context) else None
        if not (isinstance(inventory, AppInventory) and inventory.owned):
            return False
        secrets = (f"Secret/{name}" for name in (*inventory.secrets, *inventory.tls_secrets))
        is_from_git = str(key) in objects_of(inventory) and fates.assignment.deployers.source_of(key) is not None
        if is_from_git or str(key) in (*inventory.objects, *secrets):
            return False
    return rule_of(key.kind).is_copied and not is_built_in(key, fates.assignment)


def _is_committed(app: str, context: Context) -> bool:
    return context.migration.reached(f"app/{app}", "committed")


def _again(context: Context) -> list[Fix]:
    """A repetition leaves out what somebody has deleted on Talos."""
    return how_to_repeat(context, Fix("to copy it again:"), Fix(to_copy=f"migrate rollback task {COPY_PLATFORM}"))


def _add_task(keys: Sequence[ObjectKey], fates: Fates) -> list[Fix]:
    if fates.last.issuperset(keys) and fates.of(keys[0]).way == "copied":
        return [Fix(to_copy=f"migrate advance task {COPY_WHAT_ACTS_OUTSIDE}")]
    if fates.last.issuperset(keys):
        return [FileEdit("add this task just before K3s is decommissioned", f"- {{ task: {COPY_WHAT_ACTS_OUTSIDE} }}")]
    if any(rule_of(key.kind).stopped for key in keys):
        return [FileEdit("add this task before the apps, and run it", f"- {{ task: {COPY_PLATFORM} }}")]
    secrets = [key for key in fates.assignment.index.of_kind("Secret") if not set(keys).isdisjoint(fates.assignment.companions_of(key))]
    lines = file_lines("- task: copy-later-settings", "  copies:", *(f"  - {key.as_in_plans}" for key in dict.fromkeys((*secrets, *keys))))
    return [FileEdit("add it to `leave-behind.objects`, or to `copies` of a task, such as this one before K3s is decommissioned:"), *lines]
