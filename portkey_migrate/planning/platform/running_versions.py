"""Reads the versions that a cluster runs, and chooses those of Talos from them."""

from collections.abc import Iterable, Iterator

from portkey_migrate.core.cluster.programs import image_name
from portkey_migrate.core.cluster.workloads import OWNERS
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import PRODUCTS, ROWS, Product
from portkey_migrate.core.model.versions import minor, numbers
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta, pod_template
from portkey_migrate.inspection.assignment.platform_parts import main_image
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.products import component_of
from portkey_migrate.planning.kubernetes_version import kubernetes_for_talos, kubernetes_of


def running_version(component: Product, workloads: Iterable[Object]) -> str:
    """The newest version of a component among these workloads, without a `v`; "": none tells it."""
    versions = (_version_of(component, workload) for workload in workloads if component_of(workload) == component.name)
    return max(filter(numbers, versions), key=numbers, default="").removeprefix("v")


def _version_of(component: Product, workload: Object) -> str:
    pods = pod_template(ObjectKey.of(workload), workload)
    image, label = main_image(pods) if pods else "", str(ObjectMeta(workload).labels.get("app.kubernetes.io/version", ""))
    if not image_name(image).endswith(component.versioned_image or component.name):
        return ""
    tag = image.partition("@")[0].rpartition(":")[2]
    return tag if numbers(tag) and component.name != "flux-system" else label  # the controllers of Flux have numbers of their own


def chart_for(component: Product, running: str) -> tuple[str, str]:
    """The version of the chart that is closest to a running program, and that of the program in this chart."""
    proposed, _, program = component.versions
    if program:
        return proposed, program
    program = (running.partition("-")[0] or proposed).removeprefix("v")  # no chart has the suffix of an image
    return f"v{program}" if proposed.startswith("v") else program, program


def downgrades(home: Home) -> Iterator[str]:
    """Where Talos is behind K3s: in Kubernetes, in Cilium, or in a component that it has already."""
    on_k3s = kubernetes_of(home.source)
    on_talos, reason = kubernetes_for_talos(home) if home.converts_machines else ("", "")
    if home.target is not None:
        on_talos, reason = kubernetes_of(home.target), "`migrate` does not upgrade a cluster"
    if on_talos and minor(on_talos) < minor(on_k3s):
        yield f"Kubernetes is downgraded from {on_k3s} to {on_talos}, because {reason}. Talos can refuse or drop newer fields of your objects."
    cilium = running_version(PRODUCTS["cilium"], home.source.all(*OWNERS))
    if home.converts_machines and numbers(cilium) > numbers(proposed := PRODUCTS["cilium"].versions.proposed):
        yield f"Cilium is downgraded from {cilium} to {proposed}, for which the files in talos/ are written. You can change it in install-cilium."
    if home.target is None:
        return
    for component in (product for product in ROWS if not (product.acts_outside or product.stays_on_k3s)):
        on_k3s, on_talos = (running_version(component, cluster.all(*OWNERS)) for cluster in (home.source, home.target))
        if on_talos and numbers(on_talos) < numbers(on_k3s):
            yield f"{component.name} is downgraded from {on_k3s} to {on_talos}, which Talos has already. Upgrade it there before the apps move."
