"""Checks of Flux: whether it can take an app over on Talos, stays suspended, and what it changes when it is resumed."""

from collections.abc import Iterator, Sequence

from portkey_migrate.apps.gitops.flux.objects import RELEASE, SUSPEND, is_source, named_by, progress_of, variables_of
from portkey_migrate.apps.gitops.flux.on_talos import PARENT_SUFFIX, read_kustomizations
from portkey_migrate.apps.gitops.flux.steps import deployers_on_talos, follows_k3s
from portkey_migrate.apps.gitops.pins.in_git import keep_digests, pins_to_remove
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.cluster.names import FLUX, MADE_BY_FIELD, STAND_IN_FIELD
from portkey_migrate.core.cluster.workloads import ON_NO_NODE, REPLICAS
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import CLUSTERS, Fields, Member, Ref, contains, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, skip, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.deployers import deployer_of
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.objects.object_rules import cleaned, comparable
from portkey_migrate.inspection.platform.provided import task_for_kind
from portkey_migrate.inspection.platform.shared_deployers import objects_of, waiting_for
from portkey_migrate.inspection.workloads.images import tag_of
from portkey_migrate.systems.kube import kube_of
from portkey_migrate.systems.kube.clients import FLUX_CLI

_CONTAINERS = (".template.spec.containers", ".template.spec.initContainers")
#: What the move itself has changed since the copy, and what stands for content that was not recorded.
_NOT_COMPARED = (
    *(REPLICAS, ON_NO_NODE, SUSPEND, "spec.dependsOn", "spec.patches", "spec.healthChecks", "apiVersion", "copy-of", "copy-content"),
    "spec.postRenderers",  # the remedy for a tag that has moved adds one
)
#: Steps of their own create them, a fence refuses them, or `migrate` has read only their names.
_NOT_TRIED = ("Namespace", "PersistentVolume", "PersistentVolumeClaim", "Pod", "Secret", "CustomResourceDefinition")


@check(
    product=FLUX,
    real_case="../homes/test_whole_plan.py::test_commit_that_flux_needs_is_demanded_before_talos_has_flux",
    reads=("source",),
    sources="facts/flux#suspending",
    settled_by=("commit",),
)
def flux_pause_is_tolerated(context: Context) -> CheckResult:
    """Neither the app's Kustomization nor its HelmReleases have `suspend: false`, with which Git would resume them during the move."""
    keys = map(ObjectKey.parse, inventory_of(context).deployed_by)
    resumed = [f"{key.kind} {key.name}" for key in keys if value_at(context.get(key.ref("source")).object, SUSPEND) is False]
    if not resumed:
        return ok("no deployer of the app has `suspend: false`", cluster="source")
    fix = FileEdit(f"remove `suspend: false` from {', '.join(resumed)}: in Git, or on K3s if Git does not have it")
    what = f"{listed(resumed)} has `suspend: false`, so Flux would resume it during the move"
    return block(what, fix, cluster="source")


@check(scenario="flux-resumes-itself", when="moving", sources="facts/flux#suspending")
def flux_stays_paused(context: Context) -> CheckResult:
    """The app's Kustomization and HelmReleases are suspended, and Git does not resume them."""
    inventory = inventory_of(context)
    names = inventory.deployed_by
    for side, paused in (("source", names), ("target", map(str, deployers_on_talos(inventory).values()))):
        for name in paused if context.uses(side, FLUX) and side in context.sides else ():
            kind, namespace, short = name.split("/")
            step = context.changes.get(f"suspend-flux:{side}/{kind}/{short}")
            if side == "source" and (step is None or context.rolling_back):
                continue  # not paused by this move, or resumed by an operator who follows the rollback runbook
            found = context.get(Ref(side, kind, namespace, short)).object
            if found is None and (context.rolling_back or name not in names or not inventory.moves_alone):
                continue  # what was deleted, or has not come to Talos yet, cannot start the app
            if value_at(found, SUSPEND) is not True:
                return block(
                    f"{kind} {short} on {CLUSTERS[side]} is not suspended any more", value=value_at(found, SUSPEND), threshold=True, cluster=side
                )
            if step is not None and step.before is not None and step.before[SUSPEND] is False:
                # Without the line in Git, the field does not exist.
                fix = FileEdit(f"commit: remove `suspend: false` from {kind} {short}")
                return block(f"Git sets `suspend: false` for {kind} {short}, so Flux would resume it", fix, cluster=side)
    return ok(f"{', '.join(names)} stay suspended" if names else "Flux does not deploy the app", cluster="both")


@check(product=FLUX, real_case="test_git.py::test_one_kustomization_for_the_whole_repository", timeout=120.0, sources="facts/flux#results")
def flux_can_take_over(context: Context) -> CheckResult:
    """Flux on Talos has the app's sources, variables, keys and ServiceAccounts, and Talos admits the other objects of its Kustomization."""
    if not inventory_of(context).gitops_needs:
        return skip("Flux will not take the app over", cluster="target")
    if not (needs := _needs_are_met(context)).passes:
        return needs
    kustomizations, inventory = read_kustomizations(context), inventory_of(context)
    deployers = filter(None, (kustomizations.by_key.get(key) for key in deployers_on_talos(inventory)))
    own = objects_of(inventory)
    # The move of another app tries the objects of that app.
    others = [key for deployer in deployers for key in deployer.kept if str(key) in own or not kustomizations.apps_of(key)]
    tried = [key for key in others if key.kind not in _NOT_TRIED and str(key) not in inventory.objects and key in kustomizations.assignment.objects]
    for key in tried:
        if refusal := _refusal(context, key, kustomizations.assignment.objects[key]):
            fix = Fix("install what it needs on Talos, correct it in Git, or add to the app's `leave-behind`", str(key))
            return block(f"Flux would apply {key.kind} {key.name}, and Talos refuses it: {refusal}", fix, cluster="target")
    return ok(f"{needs.message}, and a dry run there has refused nothing", cluster="target")


def _needs_are_met(context: Context) -> CheckResult:
    keys = deployers_on_talos(inventory_of(context)).items()
    deployers = filter(
        None, (context.get(on_talos.ref("target")).object or context.get(original.ref("source")).object for original, on_talos in keys)
    )
    results = (_is_usable(context, key, is_variables=key in variables_of(deployer)) for deployer in deployers for key in named_by(deployer))
    return next((result for result in results if not result.passes), ok("no object that its deployers name was found missing", cluster="target"))


def _is_usable(context: Context, key: ObjectKey, *, is_variables: bool) -> CheckResult:
    """Flux puts an empty text in the place of a variable that it lacks. What K3s lacks too is optional."""
    found, named = context.get(key.ref("target")).object, f"{key.kind} {key.namespace}/{key.name}"
    if inventory_of(context).gitops_needs and not context.changes and follows_k3s(found):
        return ok()  # the move has not begun, and will copy it
    original = context.get(key.ref("source")).object if found is None or is_variables else None
    if found is None:
        return block(f"Flux needs {named}, which Talos lacks", "create it there as it is on K3s", cluster="target") if original else ok()
    if missing := sorted({*(value_at(original, "data") or ())} - {*(found.get("data") or ())}):
        return block(f"{named} on Talos lacks the variables {listed(missing)}", "add them there", cluster="target")
    # A repository of charts in a registry has no status.
    return progress_of(context, found) if is_source(key) and value_at(found, "spec.type") != "oci" else ok()


def _refusal(context: Context, key: ObjectKey, original: Object) -> str:
    """Why Talos would not create an object. A Job gets its selector from each cluster."""
    content = cleaned(key.kind, original) | ({"spec.manualSelector": True} if key.kind == "Job" else {})
    try:
        return kube_of(context, "target").refusal_of(key.ref("target"), content)
    except NotServed as error:
        return "" if task_for_kind(context.tasks_ahead, key.kind) else error.what


@check(scenario="drift-on-release", when="between", reads=("target",), sources="facts/flux#drift, facts/flux#suspending")
def flux_can_resume(context: Context) -> CheckResult:
    """Git does not suspend the app on Talos, and Flux would neither revert a change that somebody has made there nor restart another app."""
    inventory = inventory_of(context)
    copied = [name for name in inventory.deployed_by if name in inventory.objects]
    for name in copied:
        kind, namespace, short = name.split("/")
        found = context.get(Ref("target", kind, namespace, short)).object
        if value_at(found, SUSPEND) and not value_at(found, MADE_BY_FIELD):
            remedy = FileEdit(f"commit: remove `suspend: true` from {kind} {short}")
            return block(f"Git suspends {kind} {short} on Talos", remedy, cluster="target")
    if not (needs := _needs_are_met(context)).passes:
        return needs
    changed, changed_on_both = _changed_copies(context)
    values: Marks = {"value": len(changed), "threshold": 0, "cluster": "target"}
    if changed:
        fix = "undo the change on Talos. To keep it, commit it in Git and make it on K3s too"
        return block(f"Flux would change {', '.join(changed)}", fix, **values)
    if pinned := _pinned_workloads_of_others(context, copied):
        what = f"Flux would restart {listed([f'{member.kind} {member.name}' for member in pinned])} with a tag, which nothing has checked"
        return block(what, [fix for member in pinned for fix in keep_digests(context, member)], **values)
    notes = list(_consequences(context, copied))
    if changed_on_both:
        what = f"both clusters have changed {listed(changed_on_both)}, and Flux applies what is in Git"
        notes.append((what, FileEdit("commit any change by hand first")))
    if notes:
        return warn("; ".join(what for what, _ in notes), [fix for _, fix in notes], **values)
    return ok("no object differs from the one that was copied", **values)


def _changed_copies(context: Context) -> tuple[list[str], list[str]]:
    """The copies that differ from their record: those that K3s has otherwise, and those that it has the same way."""
    changed: list[str] = []
    changed_on_both: list[str] = []
    for step, change in context.changes.items():
        if step.startswith("object:target/") and (change.before is None or STAND_IN_FIELD in change.before):
            content = {path: value for path, value in change.sent_only.items() if path not in _NOT_COMPARED}
            found = context.get(change.ref).object
            if not contains(found, _unpinned_like(found, content)):
                (changed_on_both if _is_as_on_k3s(context, change.ref) else changed).append(f"{change.ref.kind} {change.ref.name}")
    return changed, changed_on_both


def _is_as_on_k3s(context: Context, ref: Ref) -> bool:
    """A commit in Git reaches Talos, and after a rollback K3s. The recorded copy is older than both."""
    if "source" not in context.sides:
        return False
    original, copy = (context.get(Ref(side, ref.kind, ref.namespace, ref.name)).object for side in ("source", "target"))
    if original is None or copy is None:
        return original is copy
    on_k3s, on_talos = (_without_digests(comparable(ref.kind, cleaned(ref.kind, found))) for found in (original, copy))
    return all(on_talos.get(path) == value for path, value in on_k3s.items() if path not in _NOT_COMPARED)


def _unpinned_like(found: Object | None, content: Fields) -> Fields:
    """A copied workload without the digests that it has lost since: in its commit, or when Flux applied it before a rollback."""

    def unpinned(path: str, container: Object) -> Object:
        tag = tag_of(container["image"])
        has_tag = any((other.get("name"), other["image"]) == (container.get("name"), tag) for other in value_at(found, path) or ())
        return {**container, "image": tag} if has_tag else container

    return {path: [unpinned(path, container) for container in value] if path.endswith(_CONTAINERS) else value for path, value in content.items()}


def _without_digests(content: Fields) -> Fields:
    return {
        path: [{**container, "image": container["image"].partition("@")[0]} for container in value] if path.endswith(_CONTAINERS) else value
        for path, value in content.items()
    }


def _consequences(context: Context, copied: Sequence[str]) -> Iterator[tuple[str, Fix]]:
    """What Flux does or leaves undone on the target after this commit, each with what the operator can do."""
    inventory = inventory_of(context)
    for name in inventory.deployed_by:
        kind, namespace, short = name.split("/")
        if name not in copied and not context.exists(Ref("target", kind, namespace, short + PARENT_SUFFIX)):
            yield f"{kind} {short} deploys other Kustomizations, so the app follows Git only through the Talos directory", Fix(to_copy="migrate git")
        elif waiting := _waiting_for(context, ObjectKey.parse(name)):
            resume = FLUX_CLI.line(context, "target", namespace, "resume", kind.lower(), short)
            fix = FileEdit("commit the other apps. If these objects do not move, take them out of Git, then", resume)
            yield f"{kind} {short} stays suspended on Talos, because it also deploys {listed(waiting)}", fix
    for backup in inventory.backups:
        if (found := context.get(Ref("target", "ReplicationSource", *backup.split("/"))).object) and deployer_of(found, RELEASE):
            continue  # `backups-can-continue` has said what its chart does
        later = Fix("after K3s is decommissioned, remove the annotation kustomize.toolkit.fluxcd.io/reconcile from it")
        yield f"Flux does not update ReplicationSource {backup}, because Git names the repository that K3s uses", later


def _pinned_workloads_of_others(context: Context, copied: Sequence[str]) -> list[Member]:
    """Those that Flux would restart now. An earlier release has left their digests to the commit of the last app of their Kustomization."""
    resumed = {name for name in copied if not _waiting_for(context, ObjectKey.parse(name))}
    others = (app for app in begun_apps(context, "committed") if app != context.inventory and not resumed.isdisjoint(app.deployed_by))
    return [member for app in others for member in app.members if pins_to_remove(context, member)]


def _waiting_for(context: Context, deployer: ObjectKey) -> list[str]:
    return waiting_for(context, deployer.ref("target"), f"resume-flux:target/{deployer.kind}/{deployer.name}")
