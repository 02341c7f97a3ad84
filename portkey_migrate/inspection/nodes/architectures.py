"""For which processors the images of workloads are built (facts/kubernetes#architectures-of-images).

No registry is asked in a home whose machines all have one architecture.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import partial
from itertools import batched
from typing import NamedTuple

from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.ports import Ports
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.nodes.on_talos import ARCHITECTURE, architecture_on_talos
from portkey_migrate.inspection.workloads.images import digests_of, image_ids, images_of
from portkey_migrate.systems.registry import Registry, parse

LOSS = "architecture"  # the name of the known loss
_AT_ONCE = 8  # requests
_TIMEOUT = 10.0  # seconds


class Builds(NamedTuple):
    """The architectures on which an image is known to run."""

    architectures: frozenset[str]
    doubt: str = ""  # why it may run on others too; "": it does not


def architecture_of(node: Object) -> str:
    return ObjectMeta(node).labels.get(ARCHITECTURE, "")


def architectures_in(on_k3s: Iterable[Object], on_talos: Iterable[Object]) -> set[str]:
    """Those of a home, also after its machines were converted."""
    before = {*map(architecture_of, on_k3s)}
    return {*before, *map(architecture_on_talos, before), *map(architecture_of, on_talos)} - {""}


def lacking_images(spec: Object, node: Object, builds: Mapping[str, Builds]) -> list[str]:
    """The images of a Pod that are known not to exist for a node."""
    known = (image for image in images_of(spec) if image in builds and not builds[image].doubt)
    return [image for image in known if architecture_of(node) not in ("", *builds[image].architectures)]


class BuildReader:
    """Asks once for each image."""

    def __init__(self, ports: Ports) -> None:
        self._ports = ports
        self._registry = Registry(ports.transport, _TIMEOUT)
        self._known: dict[str, Builds] = {}

    def read(self, assignment: Assignment, workloads: Iterable[ObjectKey], on_talos: Iterable[Object]) -> Mapping[str, Builds]:
        """The builds of the images of these workloads. The platform is left out, because Talos gets it from charts."""
        wanted = architectures_in(assignment.index.list("source", "Node"), on_talos)
        if len(wanted) <= 1:
            return {}
        images = sorted({*_images_of_workloads(assignment, workloads)})
        new = [image for image in images if image not in self._known]
        for batch in batched(new, _AT_ONCE, strict=False):
            results = self._ports.tasks.run_all([("read", partial(self._builds, image, assignment, wanted)) for image in batch])
            for image, result in zip(batch, results, strict=True):
                if isinstance(result, Exception):
                    raise result
                self._known[image] = result
        return {image: self._known[image] for image in images}

    def _builds(self, name: str, assignment: Assignment, wanted: Collection[str]) -> Builds:
        """A tag can have got other builds since K3s has pulled it, so the registry is asked for the digest that runs."""
        pods = [pod for pod in assignment.index.list("source", "Pod") if is_ready(pod) and name in images_of(pod["spec"])]
        nodes = {value_at(pod, "spec.nodeName") for pod in pods}
        running = frozenset(architecture_of(node) for node in assignment.index.list("source", "Node") if ObjectMeta(node).name in nodes)
        if running.issuperset(wanted):
            return Builds(running)
        digest = digests_of(pods).get(name)
        image = parse(name)
        if image is None or (not digest and any(map(image_ids, pods))):
            return Builds(running, "it does not come from a registry")
        try:
            return Builds(running | self._registry.architectures(image._replace(reference=digest or image.reference)))
        except Unreachable as error:
            return Builds(running, error.what)


def _images_of_workloads(assignment: Assignment, workloads: Iterable[ObjectKey]) -> Iterator[str]:
    for workload in workloads:
        for pods in assignment.pods_of(workload) if workload not in assignment.platform else ():
            yield from images_of(pods.spec)


def read_builds(context: Context, assignment: Assignment, workloads: Iterable[ObjectKey], on_talos: Iterable[Object]) -> Mapping[str, Builds]:
    if context.ports is None:
        return {}
    return context.remembered("reader of builds", partial(BuildReader, context.ports)).read(assignment, workloads, on_talos)
