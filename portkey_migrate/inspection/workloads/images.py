"""Which images the Pods of a workload run. A digest names one image for ever, while a tag can be moved to another one."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.workloads import WORKLOADS, container_statuses, containers_of, pod_spec
from portkey_migrate.core.model import AppInventory, Fields, Member, Ref, value_at
from portkey_migrate.core.model.results import Details
from portkey_migrate.inspection.nodes.waiting import before_the_drain

#: The imageID of an imported image has no repository, or one that containerd has made up.
_IMPORTED = re.compile(r"[^@]*$|(.*/)?import-\d{4}-\d\d-\d\d@")


def digest(reference: str) -> str:
    """The digest `sha256:…` in an image reference or an imageID. "": it has none."""
    return reference.partition("@")[2]


def tag_of(reference: str) -> str:
    """An image reference without its digest."""
    return reference.partition("@")[0]


def short_reference(image: str) -> str:
    """An image without the parts that a runtime adds by default."""
    return image.removeprefix("docker.io/").removeprefix("library/").removesuffix(":latest")


def images_by_container(pods: Mapping[str, Any]) -> dict[str, str]:
    return {str(one["name"]): str(one["image"]) for one in containers_of(pods)}


def running_digests(context: Context, workload: Ref) -> dict[str, str]:
    """Container → the digest of the image that it runs. For a CronJob: that of its newest run, unless its image was changed since."""
    pods = context.pods(workload, ended=True)
    if workload.kind == "CronJob":
        images = images_by_container(pod_spec(workload.kind, context.get(workload).object))
        pods = [pod for pod in pods if images_by_container(pod["spec"]) == images]
    elif not (pods := [pod for pod in pods if is_ready(pod)]) and (known := _recorded_digests(context, workload)):
        images = images_by_container(pod_spec(workload.kind, context.get(workload).object))
        return {name: known[image] for name, image in images.items() if image in known}
    return dict(found for pod in sorted(pods, key=lambda one: str(value_at(one, "metadata.creationTimestamp"))) for found in _digests(pod))


@dataclass(frozen=True)
class KnownImages(Details):
    """The images of an app in one cluster, each by workload."""

    digests: Mapping[str, Mapping[str, str]] = field(default_factory=dict)  # what `running_tags` has returned
    nodes_with_images: Mapping[str, Sequence[str]] = field(default_factory=dict)
    operated_digests: Mapping[str, Mapping[str, str]] = field(default_factory=dict)  # of the Pods of operators, which are not pinned


def _recorded_digests(context: Context, workload: Ref) -> Mapping[str, str] | None:
    """Image → the digest that ran, for a workload without a Pod. If everything moves at once, it is copied after it has stopped."""
    if context.plan.moves_at_once and (before_the_stop := KnownImages.of(context.results.get("starts-need-no-registry"))):
        return before_the_stop.digests.get(f"{workload.kind}/{workload.namespace}/{workload.name}")
    recorded = before_the_drain(context)
    return recorded.digests if recorded else None


def running_tags(context: Context, workload: Ref) -> dict[str, str]:
    """Image, without its digest → the digest that the Pods of a workload run for it."""
    return {image.partition("@")[0]: found for image, found in digests_of(context.pods(workload)).items()}


def digests_of(pods: Sequence[Mapping[str, Any]]) -> dict[str, str]:
    """Image → the digest that these Pods run."""
    return {images_by_container(pod["spec"])[name]: found for pod in pods for name, found in _digests(pod)}


def _digests(pod: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    return ((name, digest(image)) for name, image in image_ids(pod).items() if not _IMPORTED.match(image))


def images_from_the_disk(pod: Mapping[str, Any]) -> Iterator[str]:
    """The images of a Pod that its node has not pulled. With `Always`, a registry has answered for an imported one."""
    imported = {name for name, image in image_ids(pod).items() if _IMPORTED.match(image)}
    for container in containers_of(pod["spec"]):
        policy = container.get("imagePullPolicy")
        if policy == "Never" or (policy != "Always" and container["name"] in imported):
            yield container["image"]


def image_ids(pod: Mapping[str, Any]) -> dict[str, str]:
    """Container → the image from which the kubelet has created it."""
    return {status["name"]: status["imageID"] for status in container_statuses(pod) if status.get("imageID")}


def imported_images(context: Context, workload: Ref) -> dict[str, str]:
    """Container → the checksum of its image, if that comes from no registry."""
    pods = context.pods(workload, ended=True)
    return {name: digest(image) or image for pod in pods for name, image in image_ids(pod).items() if _IMPORTED.match(image)}


def is_still_pinned(context: Context, member: Member) -> bool:
    """Whether a workload on Talos has a digest where K3s had only a tag."""
    if not member.tagged_images:
        return False
    images = images_of(pod_spec(member.kind, context.get(member.ref("target")).object))
    return any(digest(image) and image.partition("@")[0] in member.tagged_images for image in images)


def changed_images(kind: str, workload: Mapping[str, Any], image_of: Callable[[str, str], str]) -> Fields:
    """The lists of containers that change. `image_of`: the new image, from the name and the image of a container."""
    fields = {}
    for path in (f"{WORKLOADS[kind].template}.spec.{part}" for part in ("initContainers", "containers")):
        containers = value_at(workload, path) or []
        wanted = [{**found, "image": image_of(found["name"], found["image"])} if "image" in found else found for found in containers]
        if wanted != containers:
            fields[path] = wanted
    return fields


def images_of(pods: Mapping[str, Any]) -> list[str]:
    return [container["image"] for container in containers_of(pods) if container.get("image")]


def has_data(inventory: AppInventory) -> bool:
    """Whether a newer image of the app can write something that an older one cannot read."""
    return bool(inventory.volumes or inventory.shares)
