"""Finds who serves a route on a cluster, and at which address and port: the controller of its IngressClass, Traefik, or its Gateways."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import NotServed, Unreachable
from portkey_migrate.core.model import Host, Ref, Side, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import HTTP, UDP
from portkey_migrate.core.model.plan import PlatformNames
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.network.routes import ANY_HOST, GATEWAY_API, GATEWAY_ROUTES, Manifest, covers, entry_points_of, protocol_of, tls_of

# ---- the ingress controller that the plan names ----


def controller_service(context: Context, side: Side, product: str) -> Manifest | None:
    """Its Service: the plan's `ingress-service`, whose default is that of ingress-nginx, or else one of type LoadBalancer in any namespace."""
    if side not in context.systems:
        return None
    is_named = product == _DEFAULT_PRODUCT or context.names(side).ingress_service != PlatformNames.ingress_service
    named = context.get(service_of(context, side)).object if is_named else None
    return named or next((service for service in context.list(side, "Service") if is_controller_service(service, product)), None)


def controller_address(context: Context, side: Side, product: str) -> str:
    """The address of that Service. "": it has none."""
    return next(iter(published_addresses(controller_service(context, side, product))), "")


def is_service_of(service: Mapping[str, Any], product: str) -> bool:
    meta = service["metadata"]
    return product in (meta["name"], (meta.get("labels") or {}).get("app.kubernetes.io/name"))


def is_controller_service(service: Mapping[str, Any], product: str) -> bool:
    return is_service_of(service, product) and value_at(service, "spec.type") == "LoadBalancer"


def published_addresses(published: Mapping[str, Any] | None) -> list[str]:
    """The addresses in the status of a Service or an Ingress."""
    return [str(place["ip"]) for place in value_at(published, "status.loadBalancer.ingress") or [] if place.get("ip")]


def outside_addresses(service: Manifest) -> list[str]:
    return [*published_addresses(service), *(value_at(service, "spec.externalIPs") or ())]


def service_of(context: Context, side: Side) -> Ref:
    """The plan's `ingress-service`."""
    return Ref(side, "Service", *context.names(side).ingress_service.split("/"))


# ---- who serves a route ----

TRAEFIK = "traefik"  # as `Host.served_by`: the Traefik of the cluster, whichever controller the plan names
GATEWAY, GATEWAY_CLASS = f"Gateway.{GATEWAY_API}", f"GatewayClass.{GATEWAY_API}"
_DEFAULT_PRODUCT = "ingress-nginx"
_HTTP_PORT, _HTTPS_PORT = 80, 443
#: Entry points of Traefik, as its chart and K3s name them (facts/traefik#entry-points).
_ENTRY_POINTS = {"web": _HTTP_PORT, "websecure": _HTTPS_PORT}
#: The protocols of the listeners to which each kind of route attaches.
_LISTENERS = {"HTTP": ("HTTP", "HTTPS"), "GRPC": ("HTTP", "HTTPS"), "TLS": ("TLS",), "TCP": ("TCP", "TLS"), "UDP": ("UDP",)}
_GATEWAY_LABEL = r"metadata.labels.gateway\.networking\.k8s\.io/gateway-name"


class Listener(NamedTuple):
    """Where a cluster accepts the requests for one host of a route."""

    served_by: str  # as in `Host`
    host: str
    port: int  # 0: unknown
    uses_tls: bool


class RouteServers:
    """The ingress controllers and Gateways of one cluster. `product` and `planned_address` are those of the controller that the plan names."""

    def __init__(self, objects_of: Callable[[str], Sequence[Manifest]], product: str, planned_address: str) -> None:
        self._objects_of, self._product, self._planned_address = objects_of, product, planned_address
        self._named: dict[str, dict[tuple[str, str], Manifest]] = {}
        self._services: dict[str, list[Manifest]] = {}

    def get(self, key: ObjectKey) -> Manifest | None:
        return self._all(key.kind).get((key.namespace, key.name))

    def listeners(self, key: ObjectKey, route: Manifest, host: str) -> list[Listener]:
        """Each place at which a host of a route is served. There is always one, if need be with the port 0."""
        if key.kind in GATEWAY_ROUTES:
            parents = [parent for parent in value_at(route, "spec.parentRefs") or [] if parent.get("kind", "Gateway") == "Gateway"]
            attached = [listener for parent in parents for listener in self._of_gateway(key, parent, host)]
            return attached or [Listener(str(_gateway_key(key, parents[0])) if parents else f"{GATEWAY}//", host, 0, uses_tls=False)]
        served_by, uses_tls, names = self._controller_of(key, route), tls_of(key.kind, route, host)[0], entry_points_of(route)
        ports = [self._entry_point(served_by, name) for name in names]
        if protocol_of(key.kind) != HTTP:
            return [Listener(served_by, host, port, uses_tls) for port in ports or [0]]
        usual = _HTTPS_PORT if uses_tls else _HTTP_PORT
        port = usual if usual in ports or not ports else ports[0]
        return [Listener(served_by, host, port, port == _HTTPS_PORT or (uses_tls and port != _HTTP_PORT))]

    def address(self, served_by: str, route: Manifest | None = None) -> str:
        """The address of a controller or a Gateway; "" if none is found. `route`: one that it serves on this cluster, which may have a status."""
        if served_by.startswith(f"{GATEWAY}/"):
            return self._gateway_address(ObjectKey.parse(served_by))
        reported = published_addresses(route)
        if not served_by:
            return self._planned_address or next(iter(reported), "")
        offered = [address for service in self._services_of(served_by) for address in outside_addresses(service)]
        found = [address for address in offered if address in reported] or offered or reported or self._reported_for_class(served_by)
        if self._planned_address in found or (not found and self._may_be_the_planned_one(served_by)):
            return self._planned_address
        return next(iter(found), "")

    def _all(self, kind: str) -> dict[tuple[str, str], Manifest]:
        if kind not in self._named:
            self._named[kind] = {(found["metadata"].get("namespace") or "", ObjectMeta(found).name): found for found in self._objects_of(kind)}
        return self._named[kind]

    # ---- ingress controllers ----

    def _controller_of(self, key: ObjectKey, route: Manifest) -> str:
        """A controller can serve a class that has no object. Then it is taken for the one that the plan names."""
        ingress_class = ObjectKey("IngressClass", "", _class_of(route))
        return str(ingress_class) if self.get(ingress_class) is not None else "" if key.kind == "Ingress" else TRAEFIK

    def _services_of(self, served_by: str) -> list[Manifest]:
        """The Services of a controller that have an address: those that were installed together with its IngressClass."""
        if served_by not in self._services:
            services = [service for service in self._all("Service").values() if outside_addresses(service)]
            if served_by in ("", TRAEFIK):
                services = [service for service in services if is_controller_service(service, served_by or self._product)]
            else:
                installation = installation_of(self.get(ObjectKey.parse(served_by)))
                services = [service for service in services if installation and installation_of(service) == installation]
            self._services[served_by] = sorted(services, key=lambda service: _HTTPS_PORT not in _ports(service).values())
        return self._services[served_by]

    def _reported_for_class(self, served_by: str) -> list[str]:
        """A controller writes its address into the status of the Ingresses that it serves."""
        ingresses = (ingress for ingress in self._all("Ingress").values() if f"IngressClass//{_class_of(ingress)}" == served_by)
        return next(filter(None, map(published_addresses, ingresses)), [])

    def _may_be_the_planned_one(self, served_by: str) -> bool:
        controller = served_by if served_by == TRAEFIK else value_at(self.get(ObjectKey.parse(served_by)), "spec.controller")
        return self._product in str(controller) and len(self._services_of("")) <= 1

    def _entry_point(self, served_by: str, name: str) -> int:
        """Traefik's chart names the ports of its Service like the entry points."""
        services = self._services_of(served_by) or self._services_of(TRAEFIK)
        return next((port for service in services if (port := _ports(service).get(name))), _ENTRY_POINTS.get(name, 0))

    # ---- Gateways ----

    def _of_gateway(self, route: ObjectKey, parent: Manifest, host: str) -> Iterator[Listener]:
        key = _gateway_key(route, parent)
        for listener in value_at(self.get(key), "spec.listeners") or []:
            is_chosen = parent.get("sectionName") in (None, listener.get("name")) and parent.get("port") in (None, listener.get("port"))
            allowed = listener.get("hostname") or ANY_HOST
            name = host if covers(allowed, host) else allowed if covers(host, allowed) else ""
            if is_chosen and name and listener.get("protocol") in _LISTENERS[route.kind.partition("Route")[0]]:
                yield Listener(str(key), name, self._public_port(key, listener), listener["protocol"] in ("HTTPS", "TLS"))

    def _gateway_address(self, key: ObjectKey) -> str:
        gateway = self.get(key)
        entries = [*(value_at(gateway, "status.addresses") or []), *(value_at(gateway, "spec.addresses") or [])]
        named = [str(entry["value"]) for entry in entries if entry.get("type", "IPAddress") == "IPAddress" and entry.get("value")]
        if gateway is None or named:
            return next(iter(named), "")
        made_for_it = (service for service in self._all("Service").values() if _is_made_for(service, key))
        if address := next((address for service in made_for_it for address in outside_addresses(service)), ""):
            return address
        gateway_class = self.get(ObjectKey(GATEWAY_CLASS, "", str(value_at(gateway, "spec.gatewayClassName"))))
        return self.address(TRAEFIK) if TRAEFIK in str(value_at(gateway_class, "spec.controllerName")) else ""

    def _public_port(self, gateway: ObjectKey, listener: Manifest) -> int:
        """A listener of Traefik has the port of the container, such as 8000, and its Service offers that as 80."""
        address, number, protocol = self._gateway_address(gateway), int(listener.get("port") or 0), listener["protocol"]
        if str(gateway) not in self._services:
            self._services[str(gateway)] = [service for service in self._all("Service").values() if address in outside_addresses(service)]
        services = self._services[str(gateway)]
        ports = [
            (service, port)
            for service in services
            for port in service["spec"].get("ports") or []
            if (port.get("protocol") == UDP) == (protocol == UDP)
        ]
        if any(port["port"] == number for _, port in ports):
            return number
        return next((int(port["port"]) for service, port in ports if self._container_port(service, port) == number), number)

    def _container_port(self, service: Manifest, port: Manifest) -> int:
        target = port.get("targetPort", port["port"])
        if isinstance(target, int):
            return target
        place = ObjectMeta(service).namespace, ObjectMeta(service).name
        slices = self._all("EndpointSlice").items()
        own = (found for (namespace, _), found in slices if (namespace, value_at(found, r"metadata.labels.kubernetes\.io/service-name")) == place)
        return next((int(end.get("port") or 0) for found in own for end in found.get("ports") or [] if end.get("name") == port.get("name")), 0)


def route_servers(context: Context, side: Side, objects_of: Callable[[str], Sequence[Manifest]] | None = None) -> RouteServers:
    """Those of a cluster as they are now. A cluster that does not exist has none. `objects_of`: if its objects were read already."""

    def read() -> RouteServers:
        if side not in context.systems:
            return RouteServers(lambda _: (), "", "")
        planned = context.inventory.platforms if context.inventory is not None else context.plan.platforms
        product = planned.get(side, {}).get("ingress", _DEFAULT_PRODUCT)
        return RouteServers(objects_of or (lambda kind: readable(context, side, kind) or ()), product, controller_address(context, side, product))

    return context.remembered(f"route servers of the {side}", read)


def current_address(context: Context, side: Side, host: Host) -> str:
    """The address at which a cluster serves a host now; "" if none is found."""
    servers = route_servers(context, side)
    return servers.address(host.served_by, servers.get(ObjectKey("Ingress", host.namespace, host.ingress)) if host.kind == "Ingress" else None)


def readable(context: Context, side: str, kind: str) -> Sequence[Manifest] | None:
    """All objects of a kind, which the cluster need not serve. None: the role of `migrate` may not list them."""
    try:
        return context.list(side, kind)
    except NotServed:
        return ()
    except Unreachable as error:
        if not error.status:
            raise
        return None


def object_if_served(context: Context, ref: Ref) -> Manifest | None:
    """An object whose kind the cluster need not serve."""
    try:
        return context.get(ref).object
    except NotServed:
        return None


def is_served_by_cilium(key: ObjectKey, objects: Mapping[ObjectKey, Manifest]) -> bool:
    """Whether an object is a Gateway or a GatewayClass whose controller is Cilium."""
    if key.kind == GATEWAY:
        key = ObjectKey(GATEWAY_CLASS, "", str(value_at(objects.get(key), "spec.gatewayClassName")))
    return bool(value_at(objects.get(key), "spec.controllerName") == "io.cilium/gateway-controller")


def _gateway_key(route: ObjectKey, parent: Manifest) -> ObjectKey:
    return ObjectKey(GATEWAY, parent.get("namespace") or route.namespace, str(parent.get("name")))


def _class_of(route: Manifest) -> str:
    return str(value_at(route, "spec.ingressClassName") or value_at(route, r"metadata.annotations.kubernetes\.io/ingress\.class") or "")


def installation_of(manifest: Manifest | None) -> str:
    release = value_at(manifest, r"metadata.annotations.meta\.helm\.sh/release-name")
    return str(value_at(manifest, r"metadata.labels.app\.kubernetes\.io/instance") or release or "")


def _ports(service: Manifest) -> dict[str, int]:
    return {str(port.get("name", "")): int(port["port"]) for port in value_at(service, "spec.ports") or []}


def _is_made_for(service: Manifest, gateway: ObjectKey) -> bool:
    owners = [owner["name"] for owner in service["metadata"].get("ownerReferences") or [] if owner["kind"] == "Gateway"]
    return service["metadata"].get("namespace") == gateway.namespace and gateway.name in (*owners, value_at(service, _GATEWAY_LABEL))
