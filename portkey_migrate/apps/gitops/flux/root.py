"""The steps of `git-takes-over` for Flux, and what Talos' root deploys."""

from collections.abc import Iterator, Sequence

from portkey_migrate.apps.copies.copying import StepOnTalos
from portkey_migrate.apps.gitops.engine import folder_request, objects_on_talos
from portkey_migrate.apps.gitops.flux.folder import FluxFolder
from portkey_migrate.apps.gitops.flux.objects import KUSTOMIZATION, RELEASE, SUSPEND, applied_by, progress_of
from portkey_migrate.apps.gitops.flux.steps import BringAlong, deployers_on_talos, return_to_flux
from portkey_migrate.apps.gitops.folder import ROOT
from portkey_migrate.apps.gitops.patches import DELETION
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.cluster.workloads import WORKLOADS
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import CommitOfTalosFolder, Fix
from portkey_migrate.core.items import Item
from portkey_migrate.core.model import Change, Fields, Observation, Ref, flatten, value_at
from portkey_migrate.core.model.changes import ObjectKey, annotation_path
from portkey_migrate.core.model.results import CheckResult, block, first_problem, not_yet, ok, skip, warn
from portkey_migrate.core.steps import OnRollback, inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.core.titles import DEPLOYS_FROM_GIT, Title
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.systems.kube.clients import FLUX_CLI, KUBECTL

FOLDER_KINDS = (KUSTOMIZATION, RELEASE, "GitRepository")
_PATCHES = "spec.patches"
#: With it, the root applies no object of Flux. The root in Git has no patches, so Flux leaves this one in place.
_ONLY_THE_MARKER = [{"target": {"group": r".*\.toolkit\.fluxcd\.io"}, "patch": DELETION}]
_REQUESTED = annotation_path("reconcile.fluxcd.io/requestedAt")
_TYPICAL = (
    KUSTOMIZATION,
    "GitRepository",
    "Namespace",
    "Secret",
    "ConfigMap",
    "GitRepository",
    "HelmRepository",
    "OCIRepository.source.toolkit.fluxcd.io",
)


def _folder(context: Context) -> FluxFolder:
    """It is made from all objects of K3s, so the steps of one command share it."""
    return FluxFolder(folder_request(context, FOLDER_KINDS, is_live=True))


class FetchSource(StepOnTalos):
    """Lets Flux look for commits now, and not after the source's interval."""

    kind = "flux-fetch"
    title = Title("Read the directory from Git")
    on_rollback = OnRollback.NOTHING

    def desired(self, observed: Observation, context: Context) -> Fields:
        if observed.object is None:
            raise Blocked(f"{self.object_kind} {self.object} is on neither cluster")
        return {_REQUESTED: context.key}


class MakeRoot(StepOnTalos):
    """Gives Talos a root Kustomization that applies only the marker of its folder."""

    kind = "flux-root"
    title = Title("Read the directory from Git")
    on_rollback = OnRollback.STAYS
    verbs = ("get", "create", "patch")

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [*super().possible_calls(context), *(("list", Ref("target", kind, "", "")) for kind in (*FOLDER_KINDS, "ConfigMap"))]

    def desired(self, observed: Observation, context: Context) -> Fields:
        folder = context.once(_folder).build()
        if folder is None or (observed.object is not None and not value_at(observed.object, MADE_BY_FIELD)):
            raise Blocked(f"Talos has a Kustomization {ROOT} that `migrate` has not created", why="give that one another name")
        if value_at(observed.object, "spec.path") == folder.root["spec"]["path"]:
            return {}  # a task that is done again does not interrupt a root that follows this folder
        return {**flatten(folder.root["spec"], "spec"), _PATCHES: _ONLY_THE_MARKER, MADE_BY_FIELD: context.key}


class GiveInlineSettings(StepOnTalos):
    """Gives a Kustomization the variables and patches that its file lacks. Git must not create it without them. It changes no running app."""

    kind = "flux-inline-settings"
    title = DEPLOYS_FROM_GIT
    on_rollback = OnRollback.STAYS
    verbs = ("get", "create", "patch")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if not self.sent_only(context):  # its app was rolled back after the first run of the task
            return None if observed.object is None else {}
        return {_REQUESTED: context.key, **({MADE_BY_FIELD: context.key} if observed.object is None else {})}

    def sent_only(self, context: Context) -> Fields:
        folder = context.once(_folder)
        moving = next((moving for moving in folder.moving.values() if moving.key_on_talos.ref("target") == self.ref(context)), None)
        if moving is not None and (changed := folder.changed_inline_fields(moving)):
            what = f"Kustomization {self.object} differs between the clusters in {listed(changed)}, so this would change what runs on Talos"
            edit = KUBECTL.line(context, "target", moving.key_on_talos.namespace, "edit", "kustomization", moving.key_on_talos.name)
            raise Blocked(what, fix=Fix("make them equal, in Git for K3s or directly on Talos", edit))
        return flatten(folder.spec_of(moving), "spec") if moving is not None else {}


class ReleaseRoot(StepOnTalos):
    """Lets the root apply its whole folder."""

    kind = "flux-release-root"
    title = DEPLOYS_FROM_GIT

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {_PATCHES: None, _REQUESTED: context.key}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        """Also if an earlier run of the task has released the root. If everything moves at once, a rollback must not need Talos."""
        if context.plan.moves_at_once:
            return ()
        return (Change(change.ref, {_PATCHES: None}, {_PATCHES: _ONLY_THE_MARKER}),)


def takeover_items(objects: Sequence[ObjectKey]) -> tuple[list[Item], list[Item]]:
    """`objects`: the root, its source, what the folder needs, and the Kustomizations with inline settings."""
    root, source, *others = objects or [ObjectKey(kind, "" if kind == "Namespace" else "flux-system", ROOT) for kind in _TYPICAL]
    needs = [key for key in others if key.kind != KUSTOMIZATION]
    inline = [key for key in others if key.kind == KUSTOMIZATION]
    probe: list[Item] = [*(BringAlong(*key) for key in needs), *map(return_to_flux, needs), MakeRoot(*root), FetchSource(*source)]
    return probe, [*(GiveInlineSettings(*key) for key in inline), ReleaseRoot(*root), *map(return_to_flux, (*inline, root))]


def folder_is_applied(context: Context, on_talos: ClusterObjects) -> CheckResult:
    root = next((manifest for manifest in on_talos.list(KUSTOMIZATION) if manifest["metadata"]["name"] == ROOT), None)
    if root is None or value_at(root, _PATCHES) == _ONLY_THE_MARKER:
        return block("Talos does not follow its directory in Git", Fix(to_copy="migrate advance task git-takes-over"), cluster="target")
    if value_at(root, "status.lastHandledReconcileAt") != value_at(root, _REQUESTED):
        return not_yet(f"Kustomization {ROOT} has not run yet", Ref("target", KUSTOMIZATION, "", ""), "Flux to apply it", cluster="target")
    if not (result := progress_of(context, root)).passes:
        return result
    if ObjectKey.of(root) not in applied_by(root):
        fix = CommitOfTalosFolder("run `migrate git`, then commit and push what it writes")
        return block(f"the directory in Git lacks Kustomization {ROOT}", fix, cluster="target")
    return _are_ready(context, [manifest for key in applied_by(root) if key.kind in (KUSTOMIZATION, RELEASE) and (manifest := on_talos.get(key))])


def _are_ready(context: Context, deployed: Sequence[Object]) -> CheckResult:
    """A failure comes first, because others can be waiting for that Kustomization."""
    # The root applies its folder one by one, so Flux can miss a dependency that exists a moment later.
    outdated = [f"dependency '{key.namespace}/{key.name}' not found" for key in map(ObjectKey.of, deployed)]
    results = [progress_of(context, manifest, outdated) for manifest in deployed if not value_at(manifest, SUSPEND)]
    results.sort(key=lambda found: found.verdict != "block")
    if not (result := first_problem(results, none=ok())).passes:
        return result
    if suspended := [manifest["metadata"]["name"] for manifest in deployed if value_at(manifest, SUSPEND)]:
        return warn(f"these Kustomizations are still suspended on Talos: {listed(suspended)}", cluster="target")
    return ok(f"{len(deployed)} Kustomizations and HelmReleases come from Git and are ready", cluster="target")


def has_let_go(context: Context) -> CheckResult:
    """A suspended parent counts too: once it is resumed, it creates the app's Kustomization again, which is then not suspended."""
    inventory = inventory_of(context)
    kustomizations = objects_on_talos(context, [KUSTOMIZATION]).list(KUSTOMIZATION) if inventory.deployed_by else ()
    if not kustomizations:
        return skip("Flux does not deploy the app", cluster="target")
    own = set(deployers_on_talos(inventory).values())
    copies = (ObjectKey.parse(name) for name in inventory.deployed_by if name in inventory.objects)
    made = (key for key in copies if value_at(context.get(key.ref("target")).object, MADE_BY_FIELD))
    deleted = {key for key in made if not context.migration.other_users(key.ref("target"))}
    deleted |= {key for key in map(ObjectKey.parse, inventory.owned) if key.kind in (*WORKLOADS, *ROUTE_KINDS, "PersistentVolumeClaim")}
    for manifest in kustomizations:
        holder, is_suspended = ObjectKey.of(manifest), value_at(manifest, SUSPEND)
        held = [f"{key.kind} {key.name}" for key in applied_by(manifest) if key in deleted and (key.kind == KUSTOMIZATION or not is_suspended)]
        if held and value_at(manifest, _PATCHES) != _ONLY_THE_MARKER:
            suspend = FLUX_CLI.line(context, "target", holder.namespace, "suspend", "kustomization", holder.name)
            fix = (
                CommitOfTalosFolder("run `migrate git`, commit and push what it writes, and let Flux fetch that")
                if holder.name == ROOT
                else "take that out of the Talos directory in Git"
                if own.intersection(applied_by(manifest)) and holder not in own
                else Fix("on Talos", suspend)
            )
            what = f"Kustomization {holder.name} on Talos would create {listed(held)} again, and the app would run on both clusters"
            return not_yet(what, Ref("target", KUSTOMIZATION, "", ""), "your commit", cluster="target").changed(fix=fix)
    applied = sorted(key for manifest in kustomizations if ObjectKey.of(manifest) in deleted for key in applied_by(manifest))
    if left := [str(key).replace("//", "/") for key in applied if key.kind != "Namespace" and _is_only_of_flux(key, context)]:
        return warn(f"What Flux has created on Talos stays there until you delete it: {', '.join(left)}", cluster="target")
    return ok("no Kustomization on Talos was found that deploys the app", cluster="target")


def _is_only_of_flux(key: ObjectKey, context: Context) -> bool:
    """Flux does not prune for a suspended Kustomization. No move has created a kind that the role of `migrate` may not list."""
    found = readable(context, "target", key.kind)
    foreign = (manifest["metadata"] for manifest in found or () if not value_at(manifest, MADE_BY_FIELD))
    return found is None or any((metadata.get("namespace") or "", metadata["name"]) == (key.namespace, key.name) for metadata in foreign)


def not_in_git(on_talos: ClusterObjects) -> set[ObjectKey]:
    """An object keeps the label of its Kustomization when its file is deleted, so only the inventory counts."""
    from_git = {key for manifest in on_talos.list(KUSTOMIZATION) for key in applied_by(manifest)}
    return {key for key in on_talos if key.kind in (*FOLDER_KINDS, "HelmRepository")} - from_git


def loose_ends(on_talos: ClusterObjects) -> Iterator[tuple[str, str]]:
    only_here = not_in_git(on_talos)
    for key, manifest in on_talos.items():
        if value_at(manifest, SUSPEND):
            yield f"suspended {key.kind}", key.name
        if key in only_here:
            yield f"{key.kind} that does not come from Git", key.name
