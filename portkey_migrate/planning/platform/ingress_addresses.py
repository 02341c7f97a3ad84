"""The addresses of the ingress controllers, and which of them `move-ingress-address` takes to Talos."""

from typing import NamedTuple

from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.planning.home import Home, gives_addresses, once_per_home
from portkey_migrate.planning.k3s.products import ingress_services
from portkey_migrate.traffic.addresses.ingress_services import of_controllers
from portkey_migrate.traffic.addresses.pools import LOAD_BALANCERS, can_move


class IngressAddresses(NamedTuple):
    moving: list[str]
    staying: list[str]


def talos_has_a_pool(home: Home) -> bool:
    """Whether Talos has a pool of addresses when the platform is installed."""
    return home.target is None or bool(home.target.all(*(product.pool_kind for product in LOAD_BALANCERS))) or not gives_addresses(home.target)


@once_per_home
def ingress_addresses(home: Home) -> IngressAddresses:
    """No address moves unless that of the plan's controller does. A plan in which no app has a host name needs none."""
    if not any(app.hosts for app in home.apps):
        return IngressAddresses([], [])
    planned = sorted(ingress_services(home.source, home.products[0].ingress), key=lambda name: name != PlatformNames.ingress_service)
    first = [ObjectKey.parse(f"Service/{name}") for name in planned[:1]]
    found = of_controllers(home.source.all("Service"), home.source.all("IngressClass"))
    services = {key: published_addresses(home.assignment.objects[key]) for key in (*first, *map(ObjectKey.of, found))}
    services = {key: published for key, published in services.items() if published}
    moving = [key for key in services if can_move(key, [key], home.assignment)]
    if next(iter(services), None) not in moving or not talos_has_a_pool(home):
        moving = []
    staying = [address for key, published in services.items() if key not in moving for address in published]
    return IngressAddresses([services[key][0] for key in moving], staying)
