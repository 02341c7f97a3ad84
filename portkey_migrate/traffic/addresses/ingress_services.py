"""The Services through which users reach the ingress controllers of K3s, and the Service of Talos that continues each."""

from collections.abc import Callable, Sequence

from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.load_balancer_classes import private_class
from portkey_migrate.core.model import Host, Ref, Side, value_at
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.network.route_addresses import (
    TRAEFIK,
    controller_service,
    current_address,
    installation_of,
    is_service_of,
    published_addresses,
    readable,
)
from portkey_migrate.inspection.platform.product import chosen_name
from portkey_migrate.traffic.addresses import pools

#: The name of the Service that has the first address on Talos. Those of further addresses have a number behind it.
SECOND_SERVICE = "pm-ingress-address"
#: The kind of the step that takes an address from K3s.
RELEASE = "release-address"
_WEB_PORTS = {80, 443}


def of_controllers(services: Sequence[Object], classes: Sequence[Object]) -> list[Object]:
    """The load balancers of Traefik, of ingress-nginx and of any chart with an IngressClass, and those that select the same Pods.

    The controller of a Gateway owns its Service, and would undo a change.
    """
    installations = set(map(installation_of, classes)) - {""}

    def is_known(service: Object) -> bool:
        serves_the_web = not _WEB_PORTS.isdisjoint(port["port"] for port in value_at(service, "spec.ports") or ())
        is_of_a_product = is_service_of(service, TRAEFIK) or is_service_of(service, "ingress-nginx")
        return is_of_a_product or name_of(service) == PlatformNames.ingress_service or (serves_the_web and installation_of(service) in installations)

    known = list(filter(is_known, services))
    balanced = (service for service in services if value_at(service, "spec.type") == "LoadBalancer" and not private_class(service))
    unowned = (service for service in balanced if not service["metadata"].get("ownerReferences"))
    return [service for service in unowned if service in known or any(have_the_same_pods(service, other) for other in known)]


def have_the_same_pods(first: Object, second: Object) -> bool:
    places = [(service["metadata"]["namespace"], value_at(service, "spec.selector")) for service in (first, second)]
    return places[0] == places[1] and bool(places[0][1])


def planned_service(context: Context, side: Side) -> Object:
    """That of the controller which the plan names; {} if none is found, as for one that is parked."""
    return controller_service(context, side, chosen_name(context.plan.platforms, side, "ingress")) or {}


def with_an_address(context: Context) -> list[Object]:
    """All those of K3s. That of the plan's controller comes first."""
    found = of_controllers(context.list("source", "Service"), readable(context, "source", "IngressClass") or ())
    by_name = {name_of(service): service for service in (planned_service(context, "source"), *found) if published_addresses(service)}
    return list(by_name.values())


def why_it_stays(context: Context, service: Object) -> str:
    """Why the address of a Service cannot leave K3s; "" if it can."""
    address, *more = published_addresses(service)
    if more or not pools.product_of(context, "source", address):
        return f"{name_of(service)} has {', '.join([address, *more])} on K3s. Only a single IP address from a MetalLB or Cilium pool moves"
    if others := [holder for holder in pools.holders_of(context, "source", address) if holder != name_of(service)]:
        return f"{', '.join(others)} shares {address} with {name_of(service)} on K3s"
    return ""


def moving_services(context: Context) -> list[Object]:
    """The first Service, which has to move, and each further one that can."""
    found = with_an_address(context)
    further = [service for service in found[1:] if not why_it_stays(context, service)]
    return [*found[:1], *(service for service in further if "target" not in context.sides or counterpart(context, service, is_first=False))]


def hosts_at(context: Context, address: str) -> list[Host]:
    """The hosts that users have reached at an address of K3s."""
    return [host for app in begun_apps(context) for host in app.hosts if app.address_of(host, "source") == address]


def counterpart(context: Context, service: Object, address: str = "", *, is_first: bool) -> Object:
    """The Service of Talos whose Pods and ports the address of a Service of K3s gets; {} if there is none.

    Two Services of one controller can lead to different entry points, so the same Pods alone do not make one a counterpart.
    """
    if not context.has_target:
        return {}
    is_named = is_first and context.names("target").ingress_service != PlatformNames.ingress_service
    namesake = context.get(Ref("target", "Service", *name_of(service).split("/"))).object
    choices: tuple[Callable[[], Object | None], ...] = (
        lambda: planned_service(context, "target") if is_named else None,
        lambda: namesake if value_at(namesake, "spec.selector") else None,
        lambda: _serving(context, hosts_at(context, address or next(iter(published_addresses(service)), ""))),
        lambda: planned_service(context, "target") if is_first else None,
    )
    return next(filter(None, (choose() for choose in choices)), {})


def _serving(context: Context, hosts: Sequence[Host]) -> Object | None:
    """The one Service that serves all these hosts on Talos."""
    addresses = {current_address(context, "target", host) for host in hosts}
    found = [service for service in context.list("target", "Service") if addresses and addresses <= set(published_addresses(service))]
    return found[0] if len(found) == 1 else None


def released_addresses(context: Context) -> set[str]:
    """The addresses that the task has ever taken from K3s."""
    rows = (row for row in context.migration.sent_rows("task") if row.name.startswith(RELEASE) and row.change is not None)
    return {requested_address(row.change.after) for row in rows}


def requested_address(parked: Object | None) -> str:
    """The address for which the fields of a release ask."""
    return str(next(filter(None, map((parked or {}).get, pools.REQUESTS))))
