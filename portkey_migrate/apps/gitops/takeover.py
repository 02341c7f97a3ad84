"""The task `git-takes-over`, after which Talos deploys itself from its own folder in Git, and the checks of GitOps for any engine.

The root object first applies only the folder's marker. It applies the rest when that marker is current, so an outdated folder starts nothing.
"""

import json
from collections.abc import Iterator

from portkey_migrate.apps.gitops.engine import GitOps, objects_on_talos
from portkey_migrate.apps.gitops.folder import ROOT, TalosFolder
from portkey_migrate.apps.gitops.platforms import clusters_of
from portkey_migrate.apps.platform.temporary_values import releases_with_zero_replicas
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, MigrateError, Unreachable
from portkey_migrate.core.hints import CommitOfTalosFolder
from portkey_migrate.core.items import Check, Recipe, undo
from portkey_migrate.core.model import Ref, Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, Marks, not_yet, ok, skip
from portkey_migrate.core.model.tasks import GIT_TAKES_OVER, CopiedObjects
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.steps import inventory_of

_REAL_CASE = "test_git.py::test_one_kustomization_for_the_whole_repository"
_LOOK_AGAIN = 2.0


def engine_of(context: Context) -> GitOps:
    """The GitOps engine that the plan names for Talos."""
    return clusters_of(context.plan.platforms)[1].gitops


# ---- the task ----


def _live_folder(context: Context) -> TalosFolder:
    return engine_of(context).read_folder(context, is_live=True)


def objects_of_task(context: Context) -> CopiedObjects:
    """The root, and then what the engine has to prepare."""
    folder = _live_folder(context)
    if not (folder.has_root or folder.to_prepare):
        raise Blocked("Talos has all its Applications, and none names a Git repository", why=f"delete the task {GIT_TAKES_OVER} from the plan")
    root = [ObjectKey.of(folder.root)] if folder.has_root else []
    return CopiedObjects(tuple(map(str, (*root, *folder.to_prepare))))


def _forward(task: Task, found: CopiedObjects | None) -> Recipe:
    engine = clusters_of(task.platforms)[1].gitops
    probe, release = engine.take_over([ObjectKey.parse(name) for name in found.objects] if found is not None else ())
    has_folder = [Check("git-has-the-folder")] if probe else []
    return {"done": [*probe, *has_folder, Check("gitops-keeps-the-claims"), *release, Check("git-deploys-the-folder")]}


def _back(task: Task, found: CopiedObjects | None) -> Recipe:
    return dict.fromkeys(("todo", "done"), undo(_forward(task, found)["done"]))  # a failed repetition returns to `done`


TAKEOVER_TASK = Method(
    GIT_TAKES_OVER,
    _forward,
    _back,
    words={
        "moves": "lets Talos deploy its own directory in Git",
        "back": "Talos no longer follows that directory, and deletes nothing",
        "stays": f"Talos keeps {ROOT} and the objects it created, which keep following Git",
        "data": "none",
    },
    kind="task",
    needs_k3s=True,
    expires_with_rollback=True,
)


@check(for_tasks=True, real_case=_REAL_CASE, sources="facts/flux#time-until-a-commit-is-applied")
def git_has_the_folder(context: Context) -> CheckResult:
    """Talos reads the files from Git that `migrate git` would write now."""
    engine = engine_of(context)
    folder = context.once(_live_folder)  # it is made from all objects of K3s, which are not read again while the check waits
    marker = ObjectKey.of(folder.marker).ref("target")
    live, root = value_at(context.get(marker).object, "data.digest"), context.get(ObjectKey.of(folder.root).ref("target")).object
    values: Marks = {"value": live, "threshold": folder.digest, "cluster": "target"}
    if live == folder.digest:
        return ok(f"Git has the current files in {folder.location.top}", **values)
    what = f"commit what `migrate git` writes: {'Git has other files in' if live else 'Talos has not read'} {folder.location.top}"
    problem = engine.progress(context, root) if root is not None else ok()
    words = f": {problem.message}" if problem.verdict == "block" else ""
    result = not_yet(f"{what}{words}", Ref("target", marker.kind, marker.namespace, ""), "your commit", **values).having(retry_after=_LOOK_AGAIN)
    return result.changed(fix=CommitOfTalosFolder("run `migrate git`, then commit and push what it writes"))


@check(for_tasks=True, real_case=_REAL_CASE, reads=("target",), timeout=600.0, sources="facts/flux#results")
def git_deploys_the_folder(context: Context) -> CheckResult:
    """GitOps on Talos has applied the root object from Git, and everything that it deploys."""
    return engine_of(context).folder_is_applied(context)


# ---- apps ----


@check(real_case=_REAL_CASE, when="moving", reads=("target",), sources="facts/flux#suspending")
def git_does_not_deploy_the_app(context: Context) -> CheckResult:
    """Before the objects and the fence of an app are deleted on Talos, GitOps there would not create the app again."""
    inventory = inventory_of(context)
    if inventory.installed or not inventory.moves_alone or not context.has_target:
        return skip("the rollback deletes no workload on Talos", cluster="target")
    return clusters_of(inventory.platforms)[1].gitops.has_let_go(context)


# ---- the end ----


def not_from_git(context: Context) -> Iterator[tuple[str, str]]:
    """For the closing report: what does not follow Git on Talos, each as the reason and the name."""
    engine = engine_of(context)
    try:
        on_talos = objects_on_talos(context, engine.folder_kinds)
        yield from engine.loose_ends(on_talos)
        yield from (("Helm release with 0 replicas, whose next upgrade stops an app", name) for name in releases_with_zero_replicas(context))
        for root in (key for key in on_talos if key.name == ROOT):
            notes = json.loads(value_at(context.get(Ref("target", "ConfigMap", root.namespace, ROOT)).object, "data.notes") or "{}")
            yield from ((reason, name) for reason, names in notes.items() for name in names)
    except (MigrateError, ValueError) as error:
        if isinstance(error, Unreachable) and error.is_outage:
            raise
        yield "not checked", f"what follows Git ({error})"
