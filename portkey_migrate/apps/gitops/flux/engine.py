"""Flux, as recipes see it. A Kustomization deploys one app or several, and can contain HelmReleases."""

from collections.abc import Iterable, Sequence

from portkey_migrate.apps.gitops.engine import GitOps, objects_on_talos
from portkey_migrate.apps.gitops.flux import platform, root
from portkey_migrate.apps.gitops.flux.folder import FluxFolder, has_inline_settings
from portkey_migrate.apps.gitops.flux.objects import KUSTOMIZATION, RELEASE, is_source, needs_of, progress_of
from portkey_migrate.apps.gitops.flux.on_talos import read_kustomizations
from portkey_migrate.apps.gitops.flux.steps import BringAlong, KeepClaim, ResumeFlux, SuspendFlux, deployers_on_talos
from portkey_migrate.apps.gitops.folder import FolderRequest, TalosFolder
from portkey_migrate.apps.objects.choice import changing_class, objects_to_copy
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import FLUX
from portkey_migrate.core.cluster.workloads import BUILT_IN
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.items import Check, Item
from portkey_migrate.core.migration import PlannedCall
from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import SharedDeployer
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.inspection.assignment.deployers import deployer_of
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.platform.product import ingress_of, listing
from portkey_migrate.inspection.platform.shared_deployers import others_among


class Flux(GitOps):
    """The app's Kustomization and HelmReleases are suspended during the move. Talos gets copies of them and of the app's objects.

    Flux takes these objects over when all apps of the Kustomization are committed. An app that Flux does not deploy is moved as without
    GitOps.
    """

    name = FLUX
    deployer_kinds = (KUSTOMIZATION, RELEASE)
    folder_kinds = root.FOLDER_KINDS
    take_over = staticmethod(root.takeover_items)
    progress = staticmethod(progress_of)
    has_let_go = staticmethod(root.has_let_go)
    not_in_git = staticmethod(root.not_in_git)
    loose_ends = staticmethod(root.loose_ends)
    releases_of_the_owner = staticmethod(platform.releases_of_the_owner)
    needed_to_read_git = staticmethod(platform.needed_to_read_git)
    has_inline_settings = staticmethod(has_inline_settings)

    def reads(self, context: Context) -> Iterable[PlannedCall]:
        return listing(self.side, "", *self.deployer_kinds)

    def objects(self, inventory: AppInventory, context: Context) -> tuple[str, ...]:
        """Those of the app, and at last the objects of Flux. Talos has a Kustomization of its own in place of one that deploys Kustomizations."""
        source, target = ingress_of(inventory.platforms, "source"), ingress_of(inventory.platforms, "target")
        if inventory.deployed_by and changing_class(inventory):
            raise Blocked(f"Git contains routes for {source.name}, and Flux would apply them on Talos, which has {target.name}")
        parents = {str(key) for key, kustomization in read_kustomizations(context).by_key.items() if kustomization.is_parent}
        copied = (name for name in inventory.deployed_by if name not in parents)
        return objects_to_copy([*super().objects(inventory, context), *copied], inventory, context)

    def needs(self, inventory: AppInventory, context: Context) -> tuple[str, ...]:
        with_app = {
            *inventory.objects,
            *(f"Secret/{name}" for name in inventory.secrets),
            *(f"Namespace//{name}" for name in inventory.target_namespaces),
        }
        needs = needs_of(deployers_on_talos(inventory), read_assignment(context, context.app))
        return tuple(name for name in map(str, needs) if name not in with_app)

    def shared_deployers(self, inventory: AppInventory, context: Context) -> tuple[SharedDeployer, ...]:
        others = {name: others_among(_awaited(ObjectKey.parse(name), context), inventory) for name in inventory.deployed_by}
        return tuple(SharedDeployer(name, names) for name, names in others.items() if names)

    def create_app(self, inventory: AppInventory) -> list[Item]:
        """If everything moves at once, the app is down now, and its commit is early enough for the check."""
        checks = [Check("flux-can-take-over")] if inventory.gitops_needs and inventory.moves_alone else []
        return [*_bring_along(inventory), *super().create_app(inventory), *checks]

    def pause(self, inventory: AppInventory) -> list[Item]:
        keys = [*map(ObjectKey.parse, inventory.deployed_by)] if self.side == "source" else _on_talos(inventory)
        claims = [volume for volume in inventory.volumes if not volume.folder] if self.side == "source" and keys else []
        return [*(KeepClaim(volume.namespace, volume.claim) for volume in claims), *(SuspendFlux(self.side, *key) for key in keys)]

    def check_paused(self) -> list[Item]:
        return [Check("flux-stays-paused")]

    def resume(self, inventory: AppInventory) -> list[Item]:
        """Variables can have changed during the soak. HelmReleases come first, because a Kustomization can wait until they are ready."""
        if not inventory.deployed_by:
            return []
        steps: list[Item] = [ResumeFlux(self.side, *key) for key in reversed(_on_talos(inventory))]
        if inventory.installed:
            return steps
        return [*_bring_along(inventory), Check("flux-can-resume"), *steps]

    def folder(self, request: FolderRequest) -> TalosFolder | None:
        return FluxFolder(request).build()

    def folder_is_applied(self, context: Context) -> CheckResult:
        return root.folder_is_applied(context, objects_on_talos(context, self.deployer_kinds))


def _on_talos(inventory: AppInventory) -> list[ObjectKey]:
    """What can start the app there. The Kustomization of an installed app has the rest of the platform too."""
    if inventory.installed:
        return [key for key in map(ObjectKey.parse, inventory.deployed_by) if key.kind == RELEASE]
    return list(deployers_on_talos(inventory).values())


def _bring_along(inventory: AppInventory) -> list[Item]:
    return [BringAlong(*ObjectKey.parse(name)) for name in inventory.gitops_needs]


def _awaited(deployer: ObjectKey, context: Context) -> Sequence[str]:
    """What a Kustomization or a HelmRelease would deploy on Talos, without sources and settings, which wait for no app."""
    kustomizations = read_kustomizations(context)
    assignment = kustomizations.assignment

    def by_deployer() -> dict[ObjectKey | None, list[str]]:
        found = grouped((deployer_of(assignment.objects[key], RELEASE), str(key)) for key in assignment.index.of_kind(*BUILT_IN))
        for owner, kustomization in kustomizations.by_key.items():
            found[owner] = [str(key) for key in kustomization.kept if key not in kustomizations.settings and not is_source(key)]
        return found

    return context.remembered(f"deployed by {id(kustomizations)}", by_deployer).get(deployer, ())
