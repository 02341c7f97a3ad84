"""The components of K3s' platform, and how each gets to Talos. A component is what was installed together, such as one Helm release."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from itertools import chain
from typing import NamedTuple

from portkey_migrate.core.cluster.names import MADE_BY
from portkey_migrate.core.cluster.programs import image_name
from portkey_migrate.core.cluster.workloads import OWNERS
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import PRODUCTS, ROWS, Product, products_of_kind
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import ClusterObjects, ObjectMeta, pod_template
from portkey_migrate.inspection.assignment.platform_parts import main_image, product_of_image
from portkey_migrate.systems import helm

_LONGEST_NAME = 48
_PROMETHEUS_OPERATOR = "prometheus-operator"


@dataclass(frozen=True)
class Terms:
    """What a plan says about the platform, and what Talos has."""

    tasks: Sequence[Task] = ()
    left: Collection[str] = ()  # components
    carried: Collection[str] | None = None  # None: all that are not left
    installed_apps: Collection[str] = ()
    not_copied: Mapping[str, str] = field(default_factory=dict)
    on_talos: ClusterObjects = field(default_factory=lambda: ClusterObjects.from_manifests(()))  # at least its workloads, StorageClasses and CRDs
    has_copy_task: bool = True
    moves_at_once: bool = False


class Way(Enum):
    COPIED = auto()
    OWN = auto()  # Talos has its own, or a task installs one
    ABSENT = auto()  # it is never copied, and Talos does not get it in another way
    LEFT = auto()
    UNDECIDED = auto()


class Component(NamedTuple):
    name: str
    workloads: Sequence[ObjectKey]
    products: Sequence[Product]  # the known ones, its main product first
    needs_decision: bool  # it may act outside the cluster, while both clusters run it
    way: Way


def components_of(assignment: Assignment, terms: Terms) -> list[Component]:
    """The workloads of the platform that no app has, by component."""
    products = {key: _product_of(key, assignment) for key in assignment.platform if assignment.places[key].assignment == "platform"}
    installation_of = assignment.deployers.installation_of
    of_apps = {installation_of(key) for key in assignment.index.workloads if key not in products}
    with_alertmanager = {installation_of(key) for key in assignment.index.of_kind("Alertmanager")}

    def name_of(key: ObjectKey) -> str:
        installation, product = installation_of(key), products[key]
        if installation in with_alertmanager and (product is None or product.monitors):
            return _PROMETHEUS_OPERATOR
        if isinstance(installation, tuple) and installation != key and installation not in of_apps:
            name = installation[-1]
        else:
            name = product.name if product else key.name
        return re.sub("[^a-z0-9]+", "-", name)[:_LONGEST_NAME].strip("-")

    found = []
    for name, workloads in sorted(grouped((name_of(key), key) for key in products).items()):
        known = sorted({product.name: product for key in workloads if (product := products[key])}.values(), key=_precedence)
        serves_an_alertmanager = bool(with_alertmanager) and _PROMETHEUS_OPERATOR in (name, *(product.name for product in known))
        needs_decision = not (serves_an_alertmanager or terms.moves_at_once) and (not known or any(product.acts_outside for product in known))
        component = Component(name, workloads, known, needs_decision, Way.COPIED)
        way = _way_of(component, assignment, terms)
        found.append(component._replace(way=way, needs_decision=needs_decision and way not in (Way.OWN, Way.ABSENT)))
    return found


def product_names(components: Iterable[Component], way: Way) -> set[str]:
    """The known products of the components that go one way."""
    products = chain.from_iterable(component.products for component in components if component.way is way)
    return {product.name for product in products}


def _precedence(product: Product) -> tuple[bool, int]:
    """A release with Longhorn or Cilium is never copied, whatever else it has."""
    return not (product.by_chart or product.stays_on_k3s), ROWS.index(product)


def _product_of(workload: ObjectKey, assignment: Assignment) -> Product | None:
    """A custom resource belongs to its operator. Rook runs the CSI driver of Ceph in its own namespace."""
    product = next(iter(products_of_kind(workload.kind)), None) or PRODUCTS.get(assignment.platform[workload])
    if product is PRODUCTS["cephcsi"] and any(name == "rook" and key.namespace == workload.namespace for key, name in assignment.platform.items()):
        return PRODUCTS["rook"]
    return product


def _way_of(component: Component, assignment: Assignment, terms: Terms) -> Way:
    main = next(iter(component.products), None)
    if component.name in terms.left:
        return Way.LEFT
    if (main is not None and main.name == "coredns") or runs_on_talos(component, assignment, terms.on_talos):
        return Way.OWN
    if main is not None and main.stays_on_k3s:
        return Way.ABSENT
    if any(_installs_component(task, component, assignment) for task in terms.tasks):
        return Way.OWN
    if main is not None and main.by_chart:
        return Way.ABSENT
    is_decided = not component.needs_decision or terms.carried is None or component.name in terms.carried
    return Way.COPIED if is_decided else Way.UNDECIDED


def runs_on_talos(component: Component, assignment: Assignment, on_talos: ClusterObjects) -> bool:
    """The product alone does not tell: a DNS webhook of cert-manager is no cert-manager."""
    main = component.products[0].name if component.products else ""
    of_talos = dict(_images_from_elsewhere(on_talos))
    programs = {_program(image) for image in of_talos.values() if product_of_image(image) == main}
    for key in component.workloads:
        images = [image for image in map(main_image, assignment.pods_of(key)) if product_of_image(image) == main]
        if images and (key in of_talos or not programs.isdisjoint(map(_program, images))):
            return True
    return False


def _images_from_elsewhere(on_talos: ClusterObjects) -> Iterator[tuple[ObjectKey, str]]:
    for kind in OWNERS:
        for workload in on_talos.list(kind):
            key = ObjectKey.of(workload)
            if MADE_BY not in ObjectMeta(workload).annotations and (pods := pod_template(key, workload)):
                yield key, main_image(pods)


def _program(image: str) -> str:
    """A known product has mirrors with other paths. Many unknown ones call their image `controller`."""
    name = image_name(image).removeprefix("docker.io/")
    return name.rpartition("/")[2].removeprefix("library-") if product_of_image(image) else name


def _installs_component(task: Task, component: Component, assignment: Assignment) -> bool:
    releases = {helm.release_in(ObjectMeta(assignment.objects[key]).annotations) for key in component.workloads}
    if any(installation.key in releases for installation in helm.installations(task.commands.run)):
        return True
    words = component.products[0].words if component.products else []
    return installs(task, component.name, *words)


def installs(task: Task, *words: str) -> bool:
    """Whether a task is named `install-WORD`, or installs a chart with exactly such a name. The last comparison looks whether Talos runs it."""
    charts = (installation.repository_and_chart[1] for installation in helm.installations(task.commands.run))
    return any(task.name in (f"install-{word}", f"carry-{word}") for word in words) or any(chart in words for chart in charts)
