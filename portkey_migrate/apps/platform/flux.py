"""Flux: suspends and resumes what deploys an app. A Kustomization deploys one app or several, and can contain HelmReleases.

A parent Kustomization removes only fields that `kubectl` has set, so a suspension by `migrate` stays (facts/flux#suspending).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, groupby
from typing import Any

from portkey_migrate.apps.images import updates_side_by_side
from portkey_migrate.apps.objects.choice import changing_class, kind_in, objects_to_copy
from portkey_migrate.apps.objects.copying import pins_images
from portkey_migrate.apps.objects.object_rules import SUSPENDED
from portkey_migrate.apps.platform.ingress import ingress_of
from portkey_migrate.apps.platform.no_gitops import NoGitOps
from portkey_migrate.apps.platform.product import listing
from portkey_migrate.apps.platform.shared_deployers import others_among, waiting_for
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.conditions import condition_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import FLUX, MADE_BY_FIELD, STAND_IN_FIELD
from portkey_migrate.core.cluster.workloads import BUILT_IN, ON_NO_NODE, OWNERS, REPLICAS, containers_of, is_off, pod_spec
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.items import Check, Confirm, Item
from portkey_migrate.core.migration import PlannedCall
from portkey_migrate.core.model import AppInventory, Change, Fields, Observation, Ref, Side, contains, escape_key, value_at
from portkey_migrate.core.model.inventory import SharedDeployer
from portkey_migrate.core.model.kind_names import kind_name
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, warn
from portkey_migrate.core.steps import Step, inventory_of
from portkey_migrate.core.text import listed

# ---- steps ----

_SUSPEND = "spec.suspend"


class KeepClaim(Step):
    """Lets Flux keep a claim of the source if it disappears from Git, since its data would be deleted with it (facts/flux#pruning)."""

    kind = "flux-keep-claim"
    name_format = "{kind}:source/{namespace}/{claim}"
    shared = True
    namespace: str
    claim: str

    def ref(self, context: Context) -> Ref:
        return Ref("source", "PersistentVolumeClaim", self.namespace, self.claim)

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {f"metadata.annotations.{escape_key('kustomize.toolkit.fluxcd.io/prune')}": "disabled"}


class _FluxStep(Step):
    """Changes a Kustomization or a HelmRelease."""

    name_format = "{kind}:{side}/{object_kind}/{object}"
    shared = True
    side: Side
    object_kind: str
    namespace: str
    object: str

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, self.object_kind, self.namespace, self.object)


class SuspendFlux(_FluxStep):
    """Pauses what Flux does for the app on one side."""

    kind = "suspend-flux"

    def desired(self, observed: Observation, context: Context) -> Fields:
        return SUSPENDED


class ResumeFlux(_FluxStep):
    """Lets Flux deploy the app on the target, and waits until it has applied it. Of several apps, only the last one does."""

    kind = "resume-flux"
    timeout = 180.0

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {} if waiting_for(context, self.ref(context), self.name) else {_SUSPEND: None}

    def reason_to_leave(self, context: Context) -> str:
        waiting = waiting_for(context, self.ref(context), self.name)
        return f"{self.object_kind} {self.object} stays suspended for {listed(waiting)}" if waiting else ""

    def verify(self, change: Change, context: Context) -> CheckResult:
        if not change.after:
            return ok(self.reason_to_leave(context))
        result = super().verify(change, context)
        if not result.passes or change.after.get(_SUSPEND):
            return result
        found = context.get(change.ref).object or {}
        ready = condition_of(found, "Ready")
        is_current = value_at(found, "status.observedGeneration") == value_at(found, "metadata.generation")
        if is_current and ready.get("status") == "True":
            return ok(f"{ready.get('message', 'is ready')}; add {self.object_kind} {self.object} to the target's folder in Git, if it is not there")
        message = str(ready.get("message", "")) if is_current else ""
        watch = Ref(change.ref.system, change.ref.kind, change.ref.namespace, "")
        return not_yet(message or "it is not applied yet", watch=watch, waits_for="Flux to apply it")


# ---- the product ----

#: Kinds of Flux with the groups of their labels, which Flux sets on each object that it deploys (facts/flux#labels).
_GROUPS = {"Kustomization": "kustomize.toolkit.fluxcd.io", "HelmRelease": "helm.toolkit.fluxcd.io"}


class Flux(NoGitOps):
    """The app's Kustomization and HelmReleases are suspended during the move. Talos gets copies of them and of the app's objects.

    Flux takes these objects over when all apps of the Kustomization are committed. An app that Flux does not deploy is moved as without
    GitOps.
    """

    name = FLUX
    deployer_kinds = tuple(_GROUPS)

    def reads(self, context: Context) -> Iterable[PlannedCall]:
        return listing(self.side, "", *_GROUPS)

    def objects(self, inventory: AppInventory, context: Context) -> tuple[str, ...]:
        """Those of the app, and at last the objects of Flux. Talos has a Kustomization of its own in place of one that deploys Kustomizations."""
        source, target = ingress_of(inventory.platforms, "source"), ingress_of(inventory.platforms, "target")
        if inventory.deployed_by and changing_class(inventory):
            raise Blocked(f"Git contains routes for {source.name}, and Flux would apply them on the target, which has {target.name}")
        _refuse_node_folders(inventory)
        copied = []
        for name in inventory.deployed_by:
            if "Kustomization" not in _deployed(name, context):
                self._require_source(name, context.get(Ref("source", *name.split("/"))).object or {}, context)
                copied.append(name)
        return objects_to_copy([*super().objects(inventory, context), *copied], inventory, context)

    def shared_deployers(self, inventory: AppInventory, context: Context) -> tuple[SharedDeployer, ...]:
        others = {name: others_among(chain(*_deployed(name, context).values()), inventory) for name in inventory.deployed_by}
        return tuple(SharedDeployer(name, names) for name, names in others.items() if names)

    def _require_source(self, name: str, deployer: Mapping[str, Any], context: Context) -> None:
        """The target needs the same GitRepository. That of a HelmRelease is copied with the app."""
        kind, namespace, _ = name.split("/")
        source = value_at(deployer, "spec.sourceRef")
        if kind != "Kustomization" or not source or not context.has_target:
            return
        if context.get(Ref("target", source["kind"], source.get("namespace", namespace), source["name"])).object is None:
            raise Blocked(f"{source['kind']} {source['name']} is not on the target", why="flux bootstrap, with the same repository")

    def pause(self, inventory: AppInventory) -> list[Item]:
        names = inventory.deployed_by if self.side == "source" else _copied_deployers(inventory)
        claims = [volume for volume in inventory.volumes if not volume.folder] if self.side == "source" and names else []
        return [*(KeepClaim(volume.namespace, volume.claim) for volume in claims), *(SuspendFlux(self.side, *name.split("/")) for name in names)]

    def check_paused(self) -> list[Item]:
        return [Check("flux-stays-paused")]

    def resume(self, inventory: AppInventory) -> list[Item]:
        if not inventory.deployed_by:
            return []
        names = _copied_deployers(inventory)
        return [Check("flux-can-resume"), *_announce_restart(inventory), *(ResumeFlux(self.side, *name.split("/")) for name in names)]


def _refuse_node_folders(inventory: AppInventory) -> None:
    """Flux does not show what it would apply, so nothing could prove that Git mounts the claim of a copied folder before Flux is resumed."""
    if inventory.deployed_by and (folders := ", ".join(volume.folder for volume in inventory.folders)):
        raise Blocked(
            f"Flux would mount the hostPath {folders} again on Talos, where it is empty",
            why="in Git, mount it through a claim with a `local` PersistentVolume, "
            f"or if the app does not need the files: phases/apps.yaml: leave-behind: [{folders}]",
        )


def _copied_deployers(inventory: AppInventory) -> list[str]:
    return [name for name in inventory.deployed_by if name in inventory.objects]


def _announce_restart(inventory: AppInventory) -> list[Item]:
    """Flux sets each image back to what Git says, and Kubernetes replaces the Pods then (facts/flux#drift)."""
    restarted = [f"{member.kind} {member.name}" for member in inventory.members if member.kind in OWNERS and not is_off(member)]
    if not restarted or not pins_images(inventory) or not _copied_deployers(inventory):
        return []
    when = "when the last app of its Kustomization or HelmRelease is committed" if inventory.shared_deployers else "now"
    return [
        Confirm(
            f"Flux takes over {listed(restarted)} {when}. An image that Git names by a tag loses the digest that the move has added, "
            "and its Pods restart once. Continue?"
        )
    ]


def _deployed(name: str, context: Context) -> Mapping[str, Sequence[str]]:
    """What a Kustomization has applied, or the workloads of a HelmRelease, by kind. Hundreds of apps can ask this of one Kustomization."""

    def by_kind(names: Iterable[str]) -> dict[str, list[str]]:
        return {kind: list(group) for kind, group in groupby(sorted(names), kind_in)}

    if kind_in(name) == "HelmRelease":
        return by_kind(context.remembered("workloads of HelmReleases", lambda: _workloads_by_release(context)).get(name, ()))
    ref = Ref("source", *name.split("/"))
    return context.remembered(f"objects of {name}", lambda: by_kind(map("/".join, _contents(context.get(ref).object or {}))))


def _workloads_by_release(context: Context) -> dict[str, list[str]]:
    releases: dict[str, list[str]] = {}
    for kind in BUILT_IN:
        for workload in context.list("source", kind):
            for release in _deployer("HelmRelease", workload):
                releases.setdefault(release, []).append(f"{kind}/{workload['metadata']['namespace']}/{workload['metadata']['name']}")
    return releases


def _contents(deployer: Mapping[str, Any]) -> Iterator[tuple[str, str, str]]:
    """Kind, namespace and name of each object that a Kustomization has applied.

    Its inventory has them as NAMESPACE_NAME_GROUP_KIND, with two underscores for a colon in a name.
    """
    for entry in value_at(deployer, "status.inventory.entries") or []:
        namespace, _, rest = entry["id"].partition("_")
        name, group, kind = rest.rsplit("_", 2)
        yield kind_name(group, kind), namespace, name.replace("__", ":")


def _deployer(kind: str, deployed: Mapping[str, Any]) -> Iterator[str]:
    """The object of Flux that has deployed this one."""
    labels = deployed.get("metadata", {}).get("labels") or {}
    if name := labels.get(f"{_GROUPS[kind]}/name"):
        yield f"{kind}/{labels.get(f'{_GROUPS[kind]}/namespace', '')}/{name}"


# ---- checks ----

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
    inventories = (
        context.migration.recorded(subject) for subject in subjects if subject != context.subject and context.migration.reached(subject, "committed")
    )
    members = (member for app in inventories if isinstance(app, AppInventory) and deployer in app.deployed_by for member in app.members)
    return [
        f"{member.kind} {member.name}"
        for member in members
        if member.kind in OWNERS
        for containers in [containers_of(pod_spec(member.kind, context.get(member.ref("target")).object))]
        if any(container["image"].startswith(f"{tag}@") for container in containers for tag in member.tagged_images)
    ]
