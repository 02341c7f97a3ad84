"""Tells which deployers of K3s Talos has to have once Git has taken over, and why it lacks the others."""

from portkey_migrate.apps.gitops.engine import folder_request, objects_on_talos
from portkey_migrate.apps.gitops.folder import TalosFolder
from portkey_migrate.apps.gitops.takeover import engine_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.core.model.tasks import GIT_TAKES_OVER
from portkey_migrate.inspection.assignment.deployers import K3S_CHART


def reason_against_deployer(key: ObjectKey, context: Context) -> str:
    """Why Talos lacks a Kustomization, HelmRelease, Application, ApplicationSet, AppProject or source of K3s; "" if it has to have it."""
    engine = engine_of(context)
    if key.kind == K3S_CHART:
        return "Talos has no such kind, so Helm manages its release"
    if group_and_kind(key.kind)[0] not in {group_and_kind(kind)[0] for kind in engine.folder_kinds}:
        return f"the plan has `gitops: {engine.name}` for Talos"
    tasks = [task for task in context.plan.tasks.values() if task.method == GIT_TAKES_OVER]
    if not any(context.migration.reached(f"task/{task.name}", "done") for task in tasks):
        return f"the task {GIT_TAKES_OVER} has not run"
    folder = context.remembered("Talos' folder in Git", lambda: _folder(context))
    if isinstance(folder, str):
        return folder
    counterpart = folder.counterparts.get(key)
    if counterpart is None:
        return folder.left_out.get(key, "nothing that Talos gets from Git needs it")
    is_renamed = counterpart != key and counterpart in objects_on_talos(context, [key.kind])
    return f"Talos has it as {counterpart.namespace}/{counterpart.name}" if is_renamed else ""


def _folder(context: Context) -> TalosFolder | str:
    """The folder, or why there is none."""
    engine = engine_of(context)
    try:
        folder = engine.folder(folder_request(context, engine.folder_kinds, is_live=True))
    except Blocked as error:
        return error.what
    return folder or "it deploys no app and no component of the plan"
