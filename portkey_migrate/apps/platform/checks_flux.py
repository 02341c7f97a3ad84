"""Checks of Flux: whether it stays paused, and what it would change when it is resumed."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from portkey_migrate.apps.images import updates_side_by_side
from portkey_migrate.apps.platform.shared_deployers import waiting_for
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.cluster_relay_names import STAND_IN_FIELD
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import FLUX, MADE_BY_FIELD
from portkey_migrate.core.cluster.workloads import ON_NO_NODE, OWNERS, REPLICAS, containers_of, pod_spec
from portkey_migrate.core.model import AppInventory, Fields, Ref, contains, value_at
from portkey_migrate.core.model.results import CheckResult, block, ok, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed

_SUSPEND = "spec.suspend"
_CONTAINERS = (".template.spec.containers", ".template.spec.initContainers")
#: What the move itself has changed since the copy, and what stands for content that was not recorded.
_NOT_COMPARED = (REPLICAS, ON_NO_NODE, _SUSPEND, "apiVersion", "copy-of", "copy-content")


@check(scenario="flux-resumes-itself", when="moving", sources="facts/flux#suspending")
def flux_stays_paused(context: Context) -> CheckResult:
    """The app's Kustomization and HelmReleases are suspended, and Git does not resume them."""
    inventory = inventory_of(context)
    names = inventory.deployed_by
    copied = [name for name in names if name in inventory.objects]  # none for an app that the target's own platform deploys
    for side, paused in (("source", names), ("target", copied)):
        for name in paused if context.uses(side, FLUX) and side in context.sides else ():
            kind, namespace, short = name.split("/")
            step = context.changes.get(f"suspend-flux:{side}/{kind}/{short}")
            if side == "source" and (step is None or context.rolling_back):
                continue  # not paused by this move, or resumed by an operator who follows the rollback runbook
            found = context.get(Ref(side, kind, namespace, short)).object
            if found is None and context.rolling_back:
                continue  # what was deleted cannot start the app again
            if value_at(found, _SUSPEND) is not True:
                return block(f"{kind} {short} on the {side} is not suspended any more", value=value_at(found, _SUSPEND), threshold=True, cluster=side)
            if step is not None and step.before is not None and step.before[_SUSPEND] is False:
                # Without the line in Git, the field does not exist.
                fix = f"commit: remove `suspend: false` from {kind} {short}"
                return block(f"Git sets `suspend: false` for {kind} {short}, so Flux would resume it", fix, cluster=side)
    return ok(f"{', '.join(names)} stay suspended" if names else "Flux does not deploy the app", cluster="both")


@check(scenario="drift-on-release", when="between", reads=("target",), sources="facts/flux#drift, facts/flux#suspending")
def flux_can_resume(context: Context) -> CheckResult:
    """Git does not suspend the app on the target, and Flux would revert no change that somebody has made there."""
    inventory = inventory_of(context)
    copied = [name for name in inventory.deployed_by if name in inventory.objects]
    for name in copied:
        kind, namespace, short = name.split("/")
        found = context.get(Ref("target", kind, namespace, short)).object
        if value_at(found, _SUSPEND) and not value_at(found, MADE_BY_FIELD):
            return block(f"Git suspends {kind} {short} on the target", f"commit: remove `suspend: true` from {kind} {short}", cluster="target")
    changed = []
    for step, change in context.changes.items():
        if step.startswith("object:target/") and (change.before is None or STAND_IN_FIELD in change.before):
            content = {path: value for path, value in change.sent_only.items() if path not in _NOT_COMPARED}
            found = context.get(change.ref).object
            if not contains(found, content) and not contains(found, _without_digests(content)):
                changed.append(f"{change.ref.kind} {change.ref.name}")
    values = {"value": len(changed), "threshold": 0, "cluster": "target"}
    if changed:
        return block(f"Flux would change {', '.join(changed)}", "commit the wanted values, or undo the change on the target", **values)
    if notes := list(_consequences(context, copied)):
        return warn("; ".join(what for what, _ in notes), [fix for _, fix in notes], **values)
    return ok("no object differs from the one that was copied", **values)


def _without_digests(content: Fields) -> Fields:
    """A workload as it is after Flux has applied it once, before a rollback."""
    return {
        path: [{**container, "image": container["image"].partition("@")[0]} for container in value] if path.endswith(_CONTAINERS) else value
        for path, value in content.items()
    }


def _consequences(context: Context, copied: Sequence[str]) -> Iterator[tuple[str, str]]:
    """What Flux does or leaves undone on the target after this commit, each with what the operator can do."""
    inventory = inventory_of(context)
    for name in inventory.deployed_by:
        kind, namespace, short = name.split("/")
        if name not in copied:
            yield f"{kind} {short} deploys other Kustomizations, so Talos did not get it", "commit: add the app to the target's folder in Git"
        elif waiting := waiting_for(context, Ref("target", kind, namespace, short), f"resume-flux:target/{kind}/{short}"):
            fix = (
                f"commit the other apps. If these objects do not move, take them out of Git, then: flux resume {kind.lower()} -n {namespace} {short}"
            )
            yield f"{kind} {short} stays suspended on Talos, because it also deploys {listed(waiting)}", fix
        elif restarted := _pinned_workloads_of_others(context, name):
            yield (
                f"Flux restarts {listed(restarted)} once, to give their images the tags in Git",
                "commit this app at a time at which they may restart",
            )
    for member in inventory.members if copied and (inventory.volumes or inventory.shares) else ():
        if member.kind == "Deployment" and member.tagged_images and updates_side_by_side(context.get(member.ref("target")).object):
            what = f"Deployment {member.name} has a rolling update, so two Pods use its volume for a moment when Flux restarts it"
            yield what, "if the app does not allow that, first commit for it: strategy: {type: Recreate}"
    for backup in inventory.backups:
        fix = "after K3s has ended, remove the annotation kustomize.toolkit.fluxcd.io/reconcile from it"
        yield f"Flux does not update ReplicationSource {backup}, because Git names the repository of K3s", fix


def _pinned_workloads_of_others(context: Context, deployer: str) -> list[str]:
    """The workloads with which other apps of a Kustomization or HelmRelease still run the digests that their moves have added."""
    subjects = (f"app/{name}" for name in (context.plan.apps if context.plan is not None else ()))
    inventories = (context.recorded(subject) for subject in subjects if subject != context.subject and context.reached(subject, "committed"))
    members = (member for app in inventories if isinstance(app, AppInventory) and deployer in app.deployed_by for member in app.members)
    return [
        f"{member.kind} {member.name}"
        for member in members
        if member.kind in OWNERS
        for containers in [containers_of(pod_spec(member.kind, context.get(member.ref("target")).object))]
        if any(container["image"].startswith(f"{tag}@") for container in containers for tag in member.tagged_images)
    ]
