"""The Services through which clients reach a part of the platform, such as the UI of Argo CD. Talos offers them to the same clients."""

from collections.abc import Collection, Iterator, Sequence

from portkey_migrate.core.cluster.load_balancer_classes import private_class
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.network.route_addresses import GATEWAY, outside_addresses
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.k3s.products import ingress_services
from portkey_migrate.planning.platform.releases import Release, deployer_of
from portkey_migrate.systems.helm import texts_in


def _reached_at(service: Object) -> list[str]:
    if addresses := outside_addresses(service):
        return addresses
    ports = service["spec"].get("ports") if value_at(service, "spec.type") == "NodePort" else None
    return [f"node port {port['nodePort']}" for port in ports or () if port.get("nodePort")]


def _services_of(workloads: Sequence[ObjectKey], home: Home) -> dict[ObjectKey, Object]:
    found: dict[ObjectKey, Object] = {}
    for workload in workloads:
        found |= {key: home.assignment.objects[key] for key in sorted(home.assignment.companions_of(workload)) if key.kind == "Service"}
    return found


def _open_services(home: Home) -> dict[ObjectKey, Object]:
    keys = (key for key in home.assignment.keys("platform", "Service") if key not in home.assignment.index.made_by_migrate)
    return {key: home.assignment.objects[key] for key in keys if _reached_at(home.assignment.objects[key])}


def ending_with_k3s(home: Home) -> dict[str, list[str]]:
    """Where clients reach the platform of K3s, by Service. The tasks for the names of the apps cover the ingress and the Gateways."""
    of_ingress = ingress_services(home.source, home.products[0].ingress)
    found = {}
    for key, service in _open_services(home).items():
        name = f"{key.namespace}/{key.name}"
        if name not in of_ingress and home.assignment.index.top(key).kind != GATEWAY:
            found[name] = _reached_at(service)
    return found


def has_private_service(release: Release, home: Home) -> bool:
    return any(map(private_class, _services_of(release.workloads, home).values()))


def _workloads_of(release: Release, home: Home) -> list[ObjectKey]:
    """A release lists only the workloads that tell its version."""
    return [key for key in home.assignment.platform if key in release.workloads or (release.deployer and deployer_of(key, home) == release.deployer)]


def doubts(home: Home, releases: Sequence[Release], copied: Collection[ObjectKey]) -> Iterator[str]:
    """Names the open Services of these releases that neither a chart nor a copy gives to Talos."""
    opened = _open_services(home)
    lost = []
    for release in releases:
        stated = {*texts_in(release.values)}
        for key, service in _services_of(_workloads_of(release, home), home).items():
            is_stated = deployer_of(key, home) == release.deployer and value_at(service, "spec.type") in stated
            if key in opened and key not in copied and not is_stated:
                lost.append(f"{key.namespace}/{key.name} ({', '.join(_reached_at(service))})")
    if lost:
        yield f"On Talos, no client outside the cluster reaches Service {listed(lost, len(lost))}. To expose it, add `overrides` to its chart's task."
