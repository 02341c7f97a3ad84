"""Checks that both clusters run the same images. They compare digests, because a tag can be moved to another image."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from portkey_migrate.apps.images import digest, running_digests
from portkey_migrate.core.checks import WITH_DATA, check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import containers_of, pod_spec
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, unknown, warn
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import shell_word

_MEGABYTE = 1_000_000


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
    """The target starts the same image digests that run on the source. For a workload that has no Pod there, both have the same reference."""
    running, different, fixes, same = _running(context), [], [], []
    idle = {member.label for member in inventory_of(context).members if not member.replicas}
    on_source = dict(containers(context, "source")) if idle else {}
    for name, container in containers(context, "target"):
        reference, runs = str(container.get("image", "")), running.get(name, "")
        wanted = f"{shell_word(reference.partition('@')[0])}@{runs}"
        if not runs and name.rpartition("/")[0] in idle and reference == str(on_source.get(name, {}).get("image")):
            same.append(digest(reference) or reference)
            continue
        if not runs:
            return unknown(f"{name}: no ready Pod on the source shows which image runs", value=reference, cluster="both")
        if digest(reference) == runs:
            same.append(runs)
            continue
        on_target = f"has digest {digest(reference)[:19]}" if digest(reference) else "has no digest"
        different.append(f"{name}: the image on the target {on_target}, the source runs {runs[:19]}")
        fixes.append(f"commit: image: {wanted}")
    values: dict[str, Any] = {"value": ", ".join(same) or "none", "threshold": ", ".join(sorted(set(running.values()))), "cluster": "both"}
    if not same and not different:
        return block("the target has no workload of the app: GitOps created none", cluster="target")
    if different:
        return block("; ".join(different), "; ".join(fixes), **values)
    return ok(f"{len(same)} of {len(same)} images are the same as on the source", **values)


@check(
    data=WITH_DATA, blocks=False, scenario="image-not-pulled", when="between", reads=("target",),
    sources="facts/kubernetes#image-pulls",
)  # fmt: skip
def image_is_on_the_target(context: Context) -> CheckResult:
    """A node of the target already has the app's images. Otherwise the first start pulls them during the outage."""
    if inventory_of(context).copied and inventory_of(context).strategy == ROLLING:  # a Node lists its images late, and at most 50
        return skip("the copy of its volumes pulls the images, and warns of one that is missing")
    nodes = [node for node in context.list("target", "Node") if not node["spec"].get("unschedulable")]
    wanted = {digest(str(container.get("image", ""))): str(container.get("image", "")) for _, container in containers(context, "target")}
    wanted.pop("", None)
    missing: dict[str, int] = {}
    for digest_, reference in wanted.items():
        if not any(digest_ in _pulled_images(node) for node in nodes):
            sizes = [size for node in context.list("source", "Node") if (size := _pulled_images(node).get(digest_))]
            missing[reference] = max(sizes, default=0)
    values = {"value": len(wanted) - len(missing), "threshold": len(wanted), "cluster": "target"}
    if missing:
        size = sum(missing.values())
        amount = f"{size / _MEGABYTE:.0f} MB" if size else "an unknown amount"
        return warn(
            f"no node of the target has {', '.join(missing)}; the first start pulls {amount} during the outage",
            "before the move, run a Pod with the same image and the command `sleep` on each node", **values,
        )  # fmt: skip
    return ok(f"{len(wanted)} of {len(wanted)} images are on a node of the target", **values)


def _pulled_images(node: Mapping[str, Any]) -> dict[str, int]:
    """Digest → size in bytes, of the images that a node has pulled."""
    images = value_at(node, "status.images") or []
    return {digest(str(name)): int(image.get("sizeBytes") or 0) for image in images for name in image.get("names") or [] if digest(str(name))}
