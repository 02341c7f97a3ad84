"""Finds the keys and settings that K3s has got since the tasks have copied them. A finished task runs again for those."""

from collections.abc import Iterator

from portkey_migrate.apps.copies.platform_records import Drift, Records, drift_of_copy, read_records
from portkey_migrate.apps.copies.platform_repetition import repetition_of
from portkey_migrate.apps.objects.health import subject_of_the_platform
from portkey_migrate.apps.platform.copy.checks import changes_since_the_copy
from portkey_migrate.apps.platform.seed import GITOPS_KEYS, objects_of
from portkey_migrate.apps.secrets import sealing_keys
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fixes
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok, skip
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import short_kind
from portkey_migrate.inspection.objects import writers
from portkey_migrate.inspection.platform.provided import task_for_method


@check(
    real_case="test_secrets.py::test_secrets_keep_their_values_and_their_controllers",
    sources="facts/certificates-and-secrets#secrets-in-git",
)
def copies_are_current(context: Context) -> CheckResult:
    """K3s has no new key and no changed setting since the task copied them, and Sealed Secrets has read its keys."""
    task = context.task
    if task is None or not context.clusters_run_together:
        return skip("the clusters do not run together", cluster="both")
    records = read_records(context)
    outdated = [_named(key) for key in objects_of(task, context) if drift_of_copy(key, records, context) is Drift.OUTDATED]
    if pending := [*outdated, *_gained(task, records, context)]:
        return block(f"since task {task.name} ran, K3s has gained {listed(pending)}", repetition_of(task), cluster="both")
    return ok("Talos has what the task copies", cluster="both")


def settings_that_would_end(context: Context) -> Iterator[CheckResult]:
    """Before K3s ends. A lost key is certain to lose data, because only it decrypts the files in Git."""
    if not context.clusters_run_together:
        return
    records = read_records(context)
    for task in (task for task in context.plan.tasks.values() if context.migration.reached(f"task/{task.name}", "done")):
        if gained := _gained(task, records, context):
            yield _finding(context, gained, f"since task {task.name} ran, K3s has gained {listed(gained)}", repetition_of(task))
    yield from _sealing_keys(context)
    yield from changes_since_the_copy(context)


def _gained(task: Task, records: Records, context: Context) -> list[str]:
    """The new objects that a repetition of the task would bring, and the keys that it would make Sealed Secrets read."""
    unread = sealing_keys.unread_keys(context) if task.method == GITOPS_KEYS else []
    new = [_named(key) for key in objects_of(task, context) if key not in records.copies and _is_lacking(key, task, context)]
    return [*new, *unread]


def _is_lacking(key: ObjectKey, task: Task, context: Context) -> bool:
    """A new certificate is up to its controller on Talos, unless the task names it."""
    try:
        original = None if context.exists(key.ref("target")) else context.get(key.ref("source")).object
    except NotServed:
        return False
    return original is not None and (bool(task.copies) or writers.values_of(original, context) is not writers.Values.RENEWED)


def _sealing_keys(context: Context) -> Iterator[CheckResult]:
    """What no repetition brings: Talos has had the keys from elsewhere."""
    on_k3s = [*map(ObjectKey.of, sealing_keys.sealing_keys(context, "source"))]
    controller = sealing_keys.controller_on_talos(context) if on_k3s else None
    if controller is None:
        return
    names = {key["metadata"]["name"] for key in sealing_keys.sealing_keys(context, "target")}
    has_task = task_for_method([*context.plan.tasks.values()], GITOPS_KEYS)
    if missing := [_named(key) for key in on_k3s if key.name not in names and not has_task]:
        fix = FileEdit("add this task to the last phase, and run it", f"- {{ task: {GITOPS_KEYS} }}")
        yield _finding(context, missing, f"Sealed Secrets on Talos lacks the key {listed(missing)}", fix)
    if (unread := sealing_keys.unread_keys(context)) and not has_task:
        yield _finding(context, unread, f"Sealed Secrets on Talos has not read the key {listed(unread)}", sealing_keys.restart_commands(context))


def _finding(context: Context, objects: list[str], what: str, fix: Fixes) -> CheckResult:
    return report(context, "settings", objects, what, fix, subject=subject_of_the_platform(context.plan), cluster="both")


def _named(key: ObjectKey) -> str:
    return key._replace(kind=short_kind(key)).as_in_plans
