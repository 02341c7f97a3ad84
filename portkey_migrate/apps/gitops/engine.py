"""What a recipe can ask of a GitOps engine. The docstring of an engine is its description in the docs.

The base class answers for a cluster without one, where people use `kubectl apply` or Helm.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import ClassVar, cast

from portkey_migrate.apps.copies.copying import CopyObject
from portkey_migrate.apps.gitops.folder import ROOT, FolderRequest, TalosFolder
from portkey_migrate.apps.gitops.repository import NO_CHECKOUT, Checkout
from portkey_migrate.apps.objects.choice import changing_class, copy_objects, objects_to_copy, refuse_unlisted_kinds
from portkey_migrate.apps.platform.carried import installation_of
from portkey_migrate.apps.platform.installed import installed_releases, planned_profiles, profiles_of
from portkey_migrate.apps.platform.temporary_values import lasting_tasks
from portkey_migrate.apps.volsync import CopyBackupRepository, CopyBackupSchedule
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, NotServed
from portkey_migrate.core.items import Item
from portkey_migrate.core.migration import PlannedCall
from portkey_migrate.core.model import AppInventory, Side, Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import SharedDeployer
from portkey_migrate.core.model.results import CheckResult, skip
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object
from portkey_migrate.inspection.assignment.reading import read_assignment, require_all_kinds
from portkey_migrate.inspection.platform.planned_copy import has_copy_task, read_fates, with_copies
from portkey_migrate.inspection.platform.product import ingress_of
from portkey_migrate.inspection.platform.shared_deployers import recorded_policies
from portkey_migrate.systems.kube import kube_of

#: Annotations that only one ingress controller understands.
_OF_A_CONTROLLER = ("traefik.ingress.kubernetes.io/", "nginx.ingress.kubernetes.io/")
_NO_ENGINE = "Talos has no GitOps engine"


@dataclass(frozen=True)
class GitOps:
    """A move copies the app's objects from K3s, without what that cluster has added, and the Secrets of its Helm release. Nothing is paused."""

    name: ClassVar[str] = "none"
    deployer_kinds: ClassVar[tuple[str, ...]] = ()  # the kinds of `AppInventory.deployed_by`
    folder_kinds: ClassVar[tuple[str, ...]] = ()  # the kinds in Talos' own folder in Git
    side: Side

    def reads(self, context: Context) -> Iterable[PlannedCall]:
        """What its checks and steps read."""
        return ()

    def objects(self, inventory: AppInventory, context: Context) -> tuple[str, ...]:
        """`AppInventory.objects`: what `create_app` has to copy. Raises `Blocked` if something cannot be copied."""
        _refuse_other_ingress(inventory, context)
        refuse_unlisted_kinds(inventory, context)
        return objects_to_copy((*inventory.owned, *inventory.shared), inventory, context)

    def shared_deployers(self, inventory: AppInventory, context: Context) -> tuple[SharedDeployer, ...]:
        """`AppInventory.shared_deployers`, for an inventory that has its `objects`."""
        return ()

    def needs(self, inventory: AppInventory, context: Context) -> tuple[str, ...]:
        """`AppInventory.gitops_needs`, for an inventory that has its `objects`."""
        return ()

    def create_app(self, inventory: AppInventory) -> list[Item]:
        """Creates the app's objects on this cluster, without its backups and its `extensions`."""
        return [*copy_objects(inventory), *(CopyBackupRepository(*backup.split("/")) for backup in inventory.backups)]

    def create_extensions(self, inventory: AppInventory) -> list[Item]:
        """Creates the webhooks and APIServices of an app that runs here. Without its server, each would make requests of others fail."""
        return [CopyObject(*ObjectKey.parse(name)) for name in inventory.extensions if name in inventory.objects]

    def create_backup(self, inventory: AppInventory) -> list[Item]:
        """Creates the object that schedules the app's backups."""
        return [CopyBackupSchedule("ReplicationSource", *backup.split("/")) for backup in inventory.backups]

    def pause(self, inventory: AppInventory) -> list[Item]:
        """Stops automatic changes to the app."""
        return []

    def check_paused(self) -> list[Item]:
        """Checks that nothing has reverted a pause."""
        return []

    def resume(self, inventory: AppInventory) -> list[Item]:
        """Resumes automatic changes, after a check that they would change only objects of this move.

        Talos' engine gets an installed app only with `git-takes-over`. So for that app, this and `pause` act there only after that task.
        """
        return []

    # ---- Talos' own folder in Git ----

    def folder(self, request: FolderRequest) -> TalosFolder | None:
        """None: this engine deploys nothing on K3s that Talos gets."""
        return None

    def take_over(self, objects: Sequence[ObjectKey]) -> tuple[list[Item], list[Item]]:
        """The items with which the root applies only the marker, and those with which it applies all.

        `objects`: the root, and `TalosFolder.to_prepare`. Without any, the items are typical ones, for `migrate roles`.
        """
        return [], []

    def progress(self, context: Context, deployer: Object, /) -> CheckResult:
        """Whether an object of the engine is applied. A failure blocks, with the engine's own words."""
        return skip(_NO_ENGINE)

    def folder_is_applied(self, context: Context) -> CheckResult:
        """The check `git-deploys-the-folder`."""
        return skip(_NO_ENGINE)

    def has_let_go(self, context: Context) -> CheckResult:
        """The check `git-does-not-deploy-the-app`."""
        return skip(_NO_ENGINE)

    def not_in_git(self, on_talos: ClusterObjects) -> set[ObjectKey]:
        """The objects of the engine that no Git has, or has any more."""
        return set()

    def loose_ends(self, on_talos: ClusterObjects) -> Iterable[tuple[str, str]]:
        """The objects of the engine that are paused or in no Git, each as the reason and the name."""
        return ()

    def releases_of_the_owner(self, on_talos: ClusterObjects) -> Iterable[ObjectKey]:
        """The Helm releases that the engine installs from the owner's own files."""
        return ()

    def needed_to_read_git(self, on_talos: ClusterObjects) -> Iterable[ObjectKey]:
        """The objects that a new cluster needs before the engine can apply its folder, also if Git has them."""
        return ()

    def has_inline_settings(self, deployer: Object, /) -> bool:
        """Whether an object of the engine on Talos has fields that can be secret, so that its file in the folder may lack them."""
        return False

    def read_folder(self, context: Context, *, is_live: bool = False) -> TalosFolder:
        """The folder for the clusters as they are now. Raises `Blocked` if there is none."""
        folder = self.folder(folder_request(context, self.folder_kinds, is_live=is_live))
        if folder is None:
            why = f"the plan has `gitops: {self.name}` for Talos, but that engine deploys no app or component of the plan on K3s"
            raise Blocked("Talos needs no directory in Git", why=why, hint="migrate status")
        return folder


def objects_on_talos(context: Context, kinds: Iterable[str]) -> ClusterObjects:
    """The objects of a GitOps engine. There are none before the engine is installed.

    They are listed anew, because the list of all objects lacks the annotation that shows what the root has applied from Git.
    """
    manifests: list[Object] = []
    for kind in kinds if context.has_target else ():
        with suppress(NotServed):
            manifests += context.remembered(f"whole {kind} of Talos", partial(context.systems["target"].list, kind, ""))[0]
    return ClusterObjects.from_manifests(manifests)


def folder_request(context: Context, kinds: Sequence[str], *, is_live: bool = False) -> FolderRequest:
    """Once Talos has its root, a commit can take effect at once (`is_live`). From then on the folder has only what has moved."""
    require_all_kinds(context)
    on_talos, migration, apps = objects_on_talos(context, kinds), context.migration, context.plan.apps
    is_live = is_live or any(key.name == ROOT for key in on_talos)
    moved = {name for name in apps if migration.reached(f"app/{name}", "committed") and not migration.has_open_rollback(f"app/{name}")}
    waiting = {name for name in apps if (is_live and name not in moved) or migration.reached(f"app/{name}", "forgotten")}
    assignment, done = read_assignment(context), done_tasks(context)
    tasks = tasks_for_git(done if is_live else context.plan.tasks.values(), context)
    fates = read_fates(context) if has_copy_task(tasks) else None
    request = FolderRequest(assignment, on_talos, context.names("target"), installed_apps(context), waiting, tasks, fates=fates)
    request = replace(request, policies=recorded_policies(context), checkout=cast("Checkout", context.systems.get("checkout", NO_CHECKOUT)))
    if not context.has_target:
        return request
    releases = installed_releases(done, context)
    apis = set[str]()
    for kind in kinds if releases else ():
        with suppress(NotServed):
            apis.update(kube_of(context, "target").kind(kind).api_versions)
    namespaces = (context.get(key.ref("target")).object for key in assignment.index.of_kind("Namespace") if assignment.deployers.source_of(key))
    profiles = planned_profiles(done, context.plan.home) | profiles_of(namespaces)
    return replace(request, releases=releases, apis=apis, profiles=profiles)


def tasks_for_git(tasks: Iterable[Task], context: Context) -> list[Task]:
    return lasting_tasks(with_copies(tasks, context))


def is_installed_by_the_plan(origin: ObjectKey, context: Context) -> bool:
    """Whether GitOps on Talos can have taken over the release that an installed app is a part of."""
    return installation_of(origin, context.plan.tasks.values()) is not None


def done_tasks(context: Context) -> list[Task]:
    return [task for task in context.plan.tasks.values() if context.migration.reached(f"task/{task.name}", "done")]


def installed_apps(context: Context) -> set[str]:
    return {name for name, app in context.plan.apps.items() if app.installed}


def _refuse_other_ingress(inventory: AppInventory, context: Context) -> None:
    """An Ingress can be given another class, if it uses nothing that only one controller understands."""
    source, target = ingress_of(inventory.platforms, "source"), ingress_of(inventory.platforms, "target")
    for ingress in changing_class(inventory):
        annotations = value_at(context.get(ingress).object, "metadata.annotations") or {}
        if own := sorted(key for key in annotations if key.startswith(_OF_A_CONTROLLER)):
            what = f"Ingress {ingress.name} has the annotation {own[0]} for {source.name}, and Talos has {target.name}"
            raise Blocked(what, why=f"remove the annotation, or install {source.name} on Talos and name it in phases/migration.yaml")
