"""An app arrives with the images that it ran: the steps that pin them, and the check that compares their digests.

Where Git names an image by a tag, a workload that Argo CD creates has the digest that ran on K3s until Argo CD takes over.
"""

from collections.abc import Iterator, Mapping
from typing import Any, ClassVar

from portkey_migrate.apps.workloads.scaling import TargetWorkloadStep
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.cluster.workloads import containers_of, pod_spec
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import Fields, Observation, Ref
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, unknown
from portkey_migrate.core.steps import OnRollback, inventory_of
from portkey_migrate.core.text import shell_word
from portkey_migrate.inspection.workloads.images import (
    changed_images,
    digest,
    images_by_container,
    imported_images,
    running_digests,
)

# ---- steps ----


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
    """Gives a copied workload its digests back, which its owner's `kubectl apply` or `helm upgrade` has removed before a rollback."""

    kind = "pin-images-again"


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
    values: Marks = {"value": ", ".join(same) or "none", "threshold": ", ".join(sorted(set(running.values()))), "cluster": "both"}
    if not same and not different:
        return block("Talos has no workload of the app: GitOps created none", cluster="target")
    if different:
        return block("; ".join(different), fixes, **values)
    return ok(f"{len(same)} of {len(same)} images are the same as on K3s", **values)
