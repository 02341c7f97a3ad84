"""An app arrives with the images that it ran: the steps that pin them, and the check that compares their digests.

Where Git names an image by a tag, a workload that Argo CD creates has the digest that ran on K3s until Argo CD takes over.
"""

import json
from collections.abc import Iterator, Mapping
from typing import Any, ClassVar

from portkey_migrate.apps.workloads.scaling import TargetWorkloadStep
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.cluster.workloads import containers_of, pod_spec, wanted_pods
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import Change, Fields, Observation, Ref, value_at
from portkey_migrate.core.model.changes import annotation_path
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, unknown
from portkey_migrate.core.steps import OnRollback, inventory_of
from portkey_migrate.core.text import shell_word
from portkey_migrate.inspection.platform.shared_deployers import resource_name
from portkey_migrate.inspection.workloads.images import (
    changed_images,
    digest,
    images_by_container,
    images_of,
    imported_images,
    running_digests,
    updates_side_by_side,
)
from portkey_migrate.systems.kube import kube_of

# ---- steps ----

_STRATEGY = ("spec.strategy.type", "spec.strategy.rollingUpdate")
#: It holds the values of these fields while they are replaced, so that they also come back in the commit after a rollback.
_OWN_STRATEGY = annotation_path("portkey-migrate.io/own-strategy")


class PinImages(TargetWorkloadStep):
    """Adds the digest that runs on K3s to each image of a stopped workload on Talos that has the same tag as on K3s."""

    kind = "pin-images"
    #: A rollback deletes the workload, or leaves it prepared.
    on_rollback = OnRollback.NOTHING
    verbs: ClassVar[tuple[str, ...]] = ("get", "annotate")

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        original = Ref("source", self.workload, self.namespace, self.member)
        digests = running_digests(context, original)
        tags = images_by_container(pod_spec(self.workload, context.get(original).object))

        def pinned(name: str, image: str) -> str:
            return f"{image}@{digests[name]}" if name in digests and image == tags.get(name, "").partition("@")[0] else image

        return None if observed.object is None else changed_images(self.workload, observed.object, pinned)


class PinImagesAgain(PinImages):
    """Gives a copied workload its digests back, which its owner's `kubectl apply` or `helm upgrade` has removed before a rollback.

    The role of an earlier release may only scale the workload. Then this step changes nothing, and `images-are-equal` prints the digests.
    """

    kind = "pin-images-again"
    verbs: ClassVar[tuple[str, ...]] = ("get",)

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        fields = super().desired(observed, context)
        if fields and not kube_of(context, "target").can_i(verb="patch", kind=self.workload, namespace=self.namespace)["allowed"]:
            return {}
        return fields


class UnpinImages(PinImages):
    """Gives the images their tags back, which restarts the Pods. It changes nothing if Git has the digests."""

    kind = "unpin-images"
    timeout = 300.0
    recreates: bool = False  # the old Pod ends before the new one starts, whatever the strategy of the Deployment is. `RestoreStrategy` follows

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        members = context.inventory.members if context.inventory is not None and self._differs_from_git(context) else ()
        tags = {image for member in members if member.ref("target") == self.ref(context) for image in member.tagged_images}
        if observed.object is None:
            return None
        fields = changed_images(self.workload, observed.object, lambda _, image: tag if (tag := image.partition("@")[0]) in tags else image)
        if not fields or not self.recreates or not updates_side_by_side(observed.object):
            return fields
        own = json.dumps([value_at(observed.object, path) for path in _STRATEGY])
        return {**fields, **dict(zip(_STRATEGY, ("Recreate", None), strict=True)), _OWN_STRATEGY: own}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.is_noop:
            return ok("its images are those in Git")
        workload, pods = context.get(change.ref).object or {}, context.pods(change.ref)
        if not value_at(workload, _OWN_STRATEGY) and self._differs_from_git(context):
            what = f"Argo CD reports that {self.workload} {self.member} differs from Git"
            return not_yet(what, watch=context.application("target", ""), waits_for="Argo CD to compare")
        if self.workload == "CronJob" or value_at(workload, "spec.updateStrategy.type") == "OnDelete":
            return ok("its next Pods get the images in Git")
        new = [pod for pod in pods if is_ready(pod) and images_of(pod["spec"]) >= images_of(pod_spec(self.workload, workload))]
        if len(new) == len(pods) == wanted_pods(workload):
            return ok("its Pods run the images in Git")
        return not_yet(f"{len(new)} of {len(pods)} Pods are new and ready", Ref("target", "Pod", self.namespace, ""), "Pods to be ready")

    def _differs_from_git(self, context: Context) -> bool:
        applications = context.list("target", "Application", context.names("target").argocd_namespace)
        resources = (resource for application in applications for resource in value_at(application, "status.resources") or [])
        name = f"{self.workload}/{self.namespace}/{self.member}"
        return any(resource_name(resource) == name and resource.get("status") == "OutOfSync" for resource in resources)


class RestoreStrategy(UnpinImages):
    """Gives a Deployment its rolling update back, after `UnpinImages` has replaced its Pod. This restarts nothing."""

    kind = "restore-strategy"

    def desired(self, observed: Observation, context: Context) -> Fields:
        own = value_at(observed.object, _OWN_STRATEGY)
        return {**dict(zip(_STRATEGY, json.loads(own), strict=True)), _OWN_STRATEGY: None} if own else {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        return ok("it has its own strategy") if change.is_noop else super().verify(change, context)


# ---- checks ----


def containers(context: Context, side: str) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """The containers of the members on one cluster, each with its name as MEMBER/CONTAINER."""
    for member in inventory_of(context).members:
        spec = pod_spec(member.kind, context.get(member.ref(side)).object)
        for container in containers_of(spec):
            yield f"{member.label}/{container['name']}", container


def _running(context: Context) -> dict[str, str]:
    """MEMBER/CONTAINER → the image digest that runs on the source."""
    return {
        f"{member.label}/{container}": found
        for member in inventory_of(context).members
        for container, found in running_digests(context, member.ref("source")).items()
    }


@check(scenario="image-differs", when="moving", sources="facts/kubernetes#image-pulls")
def images_are_equal(context: Context) -> CheckResult:
    """Talos starts the same image digests that run on K3s. An imported image, or one that no Pod runs, has the same reference."""
    running, different, fixes, same = _running(context), [], [], []
    inventory = inventory_of(context)
    idle = {member.label for member in inventory.members if not member.replicas}
    imported = {f"{member.label}/{name}" for member in inventory.members for name in imported_images(context, member.ref("source"))}
    on_source = dict(containers(context, "source")) if idle or imported else {}
    for name, container in containers(context, "target"):
        reference, runs = str(container.get("image", "")), running.get(name, "")
        if not runs and (name in imported or name.rpartition("/")[0] in idle) and reference == str(on_source.get(name, {}).get("image")):
            same.append(digest(reference) or reference)
            continue
        if not runs and name in imported:
            what = f"{name}: the image on K3s is not from a registry, so it cannot be compared with {reference}"
            return unknown(what, "give the workload the same image on both clusters", value=reference, cluster="both")
        if not runs:
            return unknown(f"{name}: no ready Pod on K3s shows which image runs", value=reference, cluster="both")
        if digest(reference) == runs:
            same.append(runs)
            continue
        on_target = f"has digest {digest(reference)[:19]}" if digest(reference) else "has no digest"
        different.append(f"{name}: the image on Talos {on_target}, but K3s runs {runs[:19]}")
        original = str(dict(containers(context, "source")).get(name, container).get("image", ""))  # Talos can have a newer tag
        wanted = f"{shell_word(original.partition('@')[0])}@{runs}"
        is_in_git = inventory.deployed_by or (inventory.applications and context.uses("target", ARGOCD))
        fixes.append(FileEdit("commit", f"image: {wanted}") if is_in_git else Fix(f"set for {name} on Talos", f"image: {wanted}"))
    values: dict[str, Any] = {"value": ", ".join(same) or "none", "threshold": ", ".join(sorted(set(running.values()))), "cluster": "both"}
    if not same and not different:
        return block("Talos has no workload of the app: GitOps created none", cluster="target")
    if different:
        return block("; ".join(different), fixes, **values)
    return ok(f"{len(same)} of {len(same)} images are the same as on K3s", **values)
