"""The tasks and files of a plan that prepare the GitOps engine of Talos."""

from collections.abc import Iterator

from portkey_migrate.apps.gitops.argocd.applications import applications_of_apps, in_git, is_automated
from portkey_migrate.apps.gitops.argocd.copies import COPY_APPLICATIONS
from portkey_migrate.apps.gitops.folder import FOR_GIT, FolderRequest, TalosFolder
from portkey_migrate.apps.gitops.platforms import GITOPS_ENGINES
from portkey_migrate.apps.volsync import uses_restic
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.core.model.tasks import GIT_TAKES_OVER
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.planning.home import Home, once_per_home
from portkey_migrate.planning.platform import copied
from portkey_migrate.planning.platform.installs import Item


def files(home: Home) -> dict[str, str]:
    """The text of each file, by its path beside `phases/`."""
    try:
        folder = _folder(home)
    except Blocked:  # the remedy is a key of the plan, and `migrate git` names it
        return {}
    return {f"{FOR_GIT}/{path}": text for path, text in folder.files().items()} if folder is not None else {}


def tasks_after_apps(home: Home) -> Iterator[Item]:
    if _takes_over(home):
        yield Item({"task": GIT_TAKES_OVER}, "waits until you have committed what `migrate git` writes")


def _takes_over(home: Home) -> bool:
    try:
        folder = _folder(home)
    except Blocked:
        return True
    return folder is not None and (folder.has_root or bool(folder.to_prepare))


@once_per_home
def _folder(home: Home) -> TalosFolder | None:
    fates = copied.fates(home) if copied.has_task(home) else None
    tasks = copied.planned_tasks(home)
    request = FolderRequest(home.assignment, home.on_talos.cluster, PlatformNames(), home.installed_apps, tasks=tasks, fates=fates)
    return GITOPS_ENGINES[home.products[1].gitops]("target").folder(request)


def tasks_before_apps(home: Home) -> Iterator[Item]:
    """Apps must not start on Talos before their turn: two clusters would write to the same data, or new volumes would be created."""
    target = home.products[1]
    if target.gitops == "none":
        return
    applications = applications_of_apps(home.assignment, home.installed_apps)
    if target.gitops == ARGOCD and (applications or _takes_over(home)):
        yield Item({"task": COPY_APPLICATIONS}, "Argo CD on Talos syncs none of them before `migrate` moves it")
        copies = (key for key in applications if key not in home.on_talos.cluster)
        if restoring := ", ".join(key.name for key in copies if in_git(home.assignment.objects[key], "ReplicationDestination")):
            question = f"Do these Applications on Talos follow a revision in Git that has no ReplicationDestination: {restoring}?"
            yield Item({"task": "talos-restores-no-backup", "ask": question}, "otherwise Argo CD would restore old backups, so moves are refused")
        if sharing := ", ".join(key.name for key in applications_with_backups(home)):
            question = f"Do these Applications on Talos follow a revision in Git whose backups have another RESTIC_REPOSITORY: {sharing}?"
            yield Item({"task": "talos-backs-up-elsewhere", "ask": question}, "otherwise the moves stop before their first backup on Talos")
    names = {name for app in home.assignment.apps.values() for name in (app.name, *(key.name for key in app.deployed_by))} - {"flux-system"}
    there = home.on_talos.all("Kustomization", "Application")
    active = sorted(one["metadata"]["name"] for one in there if one["metadata"]["name"] in names and _is_active(one))
    if active:
        question = f"GitOps on Talos already deploys {', '.join(active)}. Have you suspended them there, in Git?"
        yield Item({"task": "apps-on-talos-are-suspended", "ask": question}, "otherwise both clusters write to the same data")


def applications_with_backups(home: Home) -> list[ObjectKey]:
    """The Applications whose copies would give a backup on Talos the restic repository of K3s. For other deployers, the move makes its own."""
    objects = home.assignment.objects
    applications = applications_of_apps(home.assignment, ()) if home.products[1].gitops == ARGOCD else {}
    backups = {name: app.of_kind("ReplicationSource") for name, app in home.assignment.apps.items()}
    with_restic = {name for name, keys in backups.items() if any(uses_restic(objects[key]) for key in keys)}
    return [key for key, apps in applications.items() if apps & with_restic and key not in home.on_talos.cluster]


def _is_active(deployer: Object) -> bool:
    """Whether a Kustomization or an Application applies changes by itself."""
    if value_at(deployer, "spec.destination"):
        return is_automated(deployer)
    return not value_at(deployer, "spec.suspend")
