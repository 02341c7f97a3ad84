"""The tasks with which the ingress stays the same: its addresses, their networks, and the certificates that Traefik has ordered."""

from __future__ import annotations

from collections.abc import Iterator

from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.inspection.assignment.objects import ObjectIndex
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.planning.home import Home, gives_addresses
from portkey_migrate.planning.k3s.products import ingress_services
from portkey_migrate.planning.platform import charts, copied, talos_pools
from portkey_migrate.traffic.acme.resolvers import WORKLOADS, Traefik, counterpart, traefiks_among
from portkey_migrate.traffic.addresses.ingress_services import of_controllers
from portkey_migrate.traffic.addresses.pools import LOAD_BALANCERS, can_move

# ---- addresses ----


def talos_has_a_pool(home: Home) -> bool:
    """Whether it has one when the platform is installed."""
    return home.target is None or bool(home.target.all(*(product.pool_kind for product in LOAD_BALANCERS))) or not gives_addresses(home.target)


def addresses(home: Home) -> tuple[list[str], list[str]]:
    """The addresses of the ingress controllers that `move-ingress-address` moves, and the others. That of the plan's controller has to move."""
    planned = sorted(ingress_services(home.source, home.products[0].ingress), key=lambda name: name != PlatformNames.ingress_service)
    first = [ObjectKey.parse(f"Service/{name}") for name in planned[:1]]
    found = of_controllers(home.source.all("Service"), home.source.all("IngressClass"))
    services = {key: published_addresses(home.assignment.objects[key]) for key in (*first, *map(ObjectKey.of, found))}
    services = {key: published for key, published in services.items() if published}
    moving = [key for key in services if can_move(key, [key], home.assignment)]
    if next(iter(services), None) not in moving or not talos_has_a_pool(home):
        moving = []
    staying = [address for key, published in services.items() if key not in moving for address in published]
    return [services[key][0] for key in moving], staying


# ---- certificates ----


def _traefiks(index: ObjectIndex) -> list[Traefik]:
    return list(traefiks_among((key, index.programs_of(key)) for key in index.of_kind(*WORKLOADS)))


def _is_continued(traefik: Traefik, home: Home) -> bool:
    """Whether the plan copies it, or Talos has its resolvers already."""
    if traefik.workload in copied.fates(home).to_copy:
        return True
    on_talos = _traefiks(ObjectIndex(home.on_talos.cluster))
    return all(counterpart(traefik, resolver, on_talos) for resolver in traefik.files)


def carries_certificates(home: Home) -> bool:
    found = _traefiks(home.assignment.index)
    return bool(found) and all(_is_continued(traefik, home) for traefik in found)


def doubts(home: Home) -> Iterator[str]:
    for traefik in _traefiks(home.assignment.index):
        if not _is_continued(traefik, home):
            yield (
                f"Talos lacks the certificate resolvers of {traefik.name} ({', '.join(traefik.files)}), so its routes get no certificates there. "
                "Give them to a Traefik on Talos, and add the task `copy-traefik-certificates` before the first app."
            )
    if home.converts_machines or any(release.component.name == "metallb" for release in charts.releases(home)):
        yield from talos_pools.doubts(home)
