"""Lets a kubelet of K3s ask the registries for the images of an app. Only it has the mirrors, logins and certificates that a pull uses."""

from collections.abc import Iterator

from portkey_migrate.apps.pods.helper_starts import LONGEST_PULL
from portkey_migrate.apps.pods.placeholder_pods import Spec, label_of, pulling_pods
from portkey_migrate.apps.workloads.admission import starting_members
from portkey_migrate.apps.workloads.placeholders import (
    LABEL_FIELD,
    LASTING,
    EndPlaceholder,
    MakePlaceholder,
    has_its_images,
    problem_of,
    waiting,
)
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import BUILT_IN, containers_of
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.items import Check, Item
from portkey_migrate.core.model import AppInventory, Change, Fields, Member
from portkey_migrate.core.model.results import CheckResult, ok, skip, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.nodes.node_liveness import nodes_of
from portkey_migrate.inspection.workloads.images import digest, digests_of, has_data, image_ids
from portkey_migrate.moves.evening.image_sources import is_from_disk, lost_images, save_image, specs_of


class AskRegistries(MakePlaceholder):
    """Creates a placeholder that always pulls. It has no volume, port or device, so it fits beside the app."""

    kind = "ask-registries"
    title = Title("Query the image registries")

    def _member(self, context: Context) -> Member:
        place = (self.workload, self.namespace, self.member)
        return next(member for member in inventory_of(context).members if (member.kind, member.namespace, member.name) == place)

    def _candidates(self, context: Context) -> Iterator[Fields]:
        member = self._member(context)
        images = images_to_pull(context, member)
        node = next(iter(nodes_of(context.pods(member.ref("source")))), "")
        for pod in pulling_pods(specs_of(context, member)[0], dict.fromkeys(images, "Always"), node) if images else ():
            yield {LABEL_FIELD: label_of(self.workload, self.member), **pod}

    def verify(self, change: Change, context: Context) -> CheckResult:
        """`answer` says why no placeholder was created."""
        return ok() if change.is_noop else super().verify(change, context)

    def answer(self, context: Context) -> CheckResult:
        ref = self.ref(context)
        name = f"{self.workload} {self.member}"
        pod = next((pod for pod in context.list(self.side, "Pod", self.namespace) if pod["metadata"]["name"] == ref.name), None)
        if pod is None and not images_to_pull(context, self._member(context)):
            return skip(f"{name} has no image from a registry")
        if pod is None:
            return self._not_asked(self._admitted_pod(context)[1] or "its placeholder was deleted", context)
        if has_its_images(pod):
            return ok(f"the registries have the images of {name}")
        problem = problem_of(pod, ref, context)
        if not problem or context.seconds_since(f"problem of {pod['metadata']['uid']}") < LASTING:
            return waiting(ref, problem or f"K3s asks the registries for the images of {name}")
        return self._failed_pull(pod, problem, context) if "Image" in problem else self._not_asked(problem, context)

    def _not_asked(self, why: str, context: Context) -> CheckResult:
        what = f"it is unknown whether a registry has the images of {self.workload} {self.member}: {why}"
        images = images_to_pull(context, self._member(context)).values()
        return lost_images(context, images, what, f"let K3s run one more Pod in namespace {self.namespace}")

    def _failed_pull(self, pod: Spec, problem: str, context: Context) -> CheckResult:
        member = self._member(context)
        own_names = images_to_pull(context, member)
        fix = [Fix("if the registry is down or refuses the login, correct that. If it no longer has this image digest, use one that it has")]
        unpulled = (container["image"] for container in pod["spec"]["containers"] if container["name"] not in image_ids(pod))
        images = [own_names.get(image, image) for image in unpulled]
        fix += [*save_image(context, member, image) for image in images]
        what = f"Talos could not pull an image of {self.workload} {self.member}, because K3s cannot: {problem}"
        return lost_images(context, images, what, fix)


@check(
    real_case="test_day_before.py::test_each_refusal_ends_with_its_remedy",
    when="moving",
    reads=("source",),
    timeout=LONGEST_PULL,
    sources="facts/kubernetes#placeholders",
)
def registries_have_the_images(context: Context) -> CheckResult:
    """A kubelet on K3s pulls each image of the app from its registry. In a rolling migration, only those that an operator's Pods always pull."""
    results = [step.answer(context) for step in ask_registries(inventory_of(context))]
    return worst_of(results, skip("the app has no Pod"))


def images_to_pull(context: Context, member: Member) -> dict[str, str]:
    """What to ask the registry for → the image as the workload names it. A pinned workload gets the digests that it runs."""
    digests = _tags_in_use(context)
    is_rolling = not context.plan.moves_at_once
    if member.kind in BUILT_IN or has_data(inventory_of(context)):
        digests |= digests_of(context.pods(member.ref("source"), ended=True))
    images = {}
    for spec in specs_of(context, member):
        containers = [container for container in containers_of(spec) if not is_rolling or container.get("imagePullPolicy") == "Always"]
        for image in (container["image"] for container in containers if not is_from_disk(context, member, container)):
            images[f"{image}@{digests[image]}" if image in digests and not digest(image) else image] = image
    return images


def _tags_in_use(context: Context) -> dict[str, str]:
    """The digests of the images that Pods take from their node. A pull of such a tag could give them a newer build at their next start."""
    digests: dict[str, str] = {}
    for pod in context.list("source", "Pod"):
        kept = {container["image"] for container in containers_of(pod["spec"]) if container.get("imagePullPolicy") != "Always"}
        digests |= {image: found for image, found in digests_of([pod]).items() if image in kept}
    return digests


def ask_registries(inventory: AppInventory) -> list[AskRegistries]:
    """In a rolling migration, the other workloads have placeholders on Talos, and start without a registry."""
    operated = [member for member in inventory.members if member.kind not in BUILT_IN]
    members = [] if inventory.installed else [*(() if inventory.moves_alone else starting_members(inventory)), *operated]
    return [AskRegistries("source", "first", member.kind, member.namespace, member.name, 0) for member in members]


def try_pulls(inventory: AppInventory) -> list[Item]:
    asking = ask_registries(inventory)
    ends = [EndPlaceholder(step.side, step.turn, step.workload, step.namespace, step.member, step.replica) for step in asking]
    return [*asking, Check("registries-have-the-images"), *ends] if asking else []
