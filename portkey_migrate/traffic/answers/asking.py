"""The places at which users reach an app: each host and path of its routes, and each TCP port that it opens to the network."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from portkey_migrate.apps.network.apps_ingress_address import published_addresses
from portkey_migrate.apps.network.route_addresses import current_address
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.model import AppInventory, Host, OpenPort, Ref, Side, value_at
from portkey_migrate.core.model.inventory import HTTP, TCP, UDP

Pod = Mapping[str, Any]
_USUAL_PORTS = {"http": 80, "https": 443}


@dataclass(frozen=True)
class Place:
    """A host of a route, or else an open port."""

    host: Host | None = None
    open_port: OpenPort | None = None
    is_node_port: bool = False

    @property
    def path(self) -> str:
        """What is asked by HTTP; "" if only a connection is opened."""
        return self.host.path if self.host is not None else ""

    @property
    def port(self) -> int:
        if self.open_port is not None:
            return self.open_port.node_port if self.is_node_port else self.open_port.port
        return self.host.public_port if self.host is not None else 0

    @property
    def url(self) -> str:
        """Of a host, without the query of its path, which can hold a token."""
        if self.host is None:
            return ""
        scheme = ("https" if self.host.uses_tls else "http") if self.host.protocol == HTTP else "tls" if self.host.uses_tls else "tcp"
        return f"{scheme}://{self.host.asked_name}{'' if _USUAL_PORTS.get(scheme) == self.port else f':{self.port}'}{self.path.partition('?')[0]}"

    @property
    def label(self) -> str:
        if self.open_port is None:
            return self.url
        return f"{'node port' if self.is_node_port else 'port'} {self.port} of Service {self.open_port.namespace}/{self.open_port.service}"

    @property
    def key(self) -> str:
        """Its name in the record. Two routes can serve one URL, for example through two ingress controllers."""
        if self.host is None:
            return self.label
        return " ".join(filter(None, (self.url, self.host.served_by, self.host.service and f"{self.host.service}:{self.host.port}")))

    @property
    def backend(self) -> tuple[Ref, int] | None:
        """The Service on the source to which HTTP requests go, and its port."""
        return (self.host.service_ref("source"), self.host.port) if self.host is not None and self.host.service and self.path else None


def places_of(inventory: AppInventory) -> list[Place]:
    """UDP is left out, because it has no answer that every program gives."""
    places = [Place(host) for host in inventory.hosts if host.protocol != UDP and host.public_port]
    for open_port in (open_port for open_port in inventory.open_ports if open_port.protocol == TCP):
        places += [Place(open_port=open_port)] if open_port.addresses else []
        places += [Place(open_port=open_port, is_node_port=True)] if open_port.node_port else []
    return list({place.key: place for place in places}.values())


def plain_http_beside(places: Sequence[Place]) -> list[Place]:
    """Port 80 of the hosts that have TLS on port 443. It usually redirects there, but it may also be closed."""
    hosts = (place.host for place in places if place.host is not None and place.path and place.host.uses_tls and place.port == _USUAL_PORTS["https"])
    known = {place.url for place in places}
    return [plain for host in hosts if (plain := Place(replace(host, tls_secret="", https=False, listener_port=0))).url not in known]


def address_of(context: Context, inventory: AppInventory, place: Place, side: Side, *, as_now: bool = False) -> str:
    """Where a cluster serves a place; "" if it has no address for it. `as_now`: the address may have changed since the move began."""
    if place.host is not None:
        recorded = inventory.address_of(place.host, side)
        return recorded if recorded and not as_now else current_address(context, side, place.host) or recorded
    assert place.open_port is not None  # noqa: S101 (a place is one of the two)
    service = place.open_port.service_ref(side)
    if not place.is_node_port:
        return next(iter(published_addresses(service_at(context, service))), "")
    # With `externalTrafficPolicy: Local`, only a node with a Pod of the Service answers.
    with_pod = {value_at(pod, "spec.nodeName") for pod in ready_pods_behind(context, service)}
    nodes = sorted(context.list(side, "Node"), key=lambda node: node["metadata"]["name"] not in with_pod)
    return next((str(entry["address"]) for node in nodes for entry in value_at(node, "status.addresses") or () if entry["type"] == "InternalIP"), "")


def service_at(context: Context, service: Ref) -> Mapping[str, Any]:
    """A Service, read once for all its places; {} if it is missing."""
    return context.remembered(f"{service.system} {service}", lambda: context.get(service).object or {})


def ready_pods_behind(context: Context, service: Ref) -> list[Pod]:
    """The ready Pods that a Service selects: those of the app, or its relay."""
    selector = (value_at(service_at(context, service), "spec.selector") or {}).items()
    pods = context.list(service.system, "Pod", service.namespace) if selector else ()
    return [pod for pod in pods if is_ready(pod) and selector <= (pod["metadata"].get("labels") or {}).items()]


def container_port(service: Mapping[str, Any], pod: Pod, number: int) -> int:
    """The container port for a port of the Service, whose `targetPort` is a number or a name. 0: the Pod has no port of that name."""
    target = next((port.get("targetPort", number) for port in value_at(service, "spec.ports") or [] if port["port"] == number), number)
    named = [port for container in pod["spec"].get("containers", []) for port in container.get("ports") or [] if port.get("name") == target]
    return int(named[0]["containerPort"]) if named else int(target) if str(target).isdigit() else 0
