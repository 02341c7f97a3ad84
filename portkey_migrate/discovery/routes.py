"""Reads the hosts, paths and Services of a route of any kind: Ingress, Traefik's IngressRoutes, and the Gateway API."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from portkey_migrate.discovery.object_index import Object
from portkey_migrate.discovery.objects import ObjectKey
from portkey_migrate.model import value_at

ANY_HOST = "*"
GATEWAY_ROUTES = tuple(f"{protocol}Route.gateway.networking.k8s.io" for protocol in ("HTTP", "GRPC", "TLS", "TCP", "UDP"))
#: Traefik 2 also serves its kinds in the group traefik.containo.us.
TRAEFIK_ROUTES = (
    "IngressRoute",
    "IngressRoute.traefik.containo.us",
    *(f"IngressRoute{protocol}.{group}" for protocol in ("TCP", "UDP") for group in ("traefik.io", "traefik.containo.us")),
)
ROUTE_KINDS = ("Ingress", *TRAEFIK_ROUTES, *GATEWAY_ROUTES)

_HOSTS = re.compile(r"(?<!\w)Host(?:SNI)?\(([^)]*)\)")
_PATH = re.compile(r"(?<![\w!])Path(?:Prefix)?\(\s*[`\"]([^`\"]+)")
_QUOTED = re.compile(r"[`\"]([^`\"]+)[`\"]")


class Backend(NamedTuple):
    """A port of a Service, by its number or its name."""

    namespace: str
    name: str
    port: str

    @property
    def service(self) -> ObjectKey:
        return ObjectKey("Service", self.namespace, self.name)


class Entrance(NamedTuple):
    """Where the requests for a host and a path go."""

    host: str
    path: str
    backends: tuple[Backend, ...]


def entrances(key: ObjectKey, route: Object) -> list[Entrance]:
    """The rules of a route. A rule without a host has `ANY_HOST`."""
    read = _of_ingress if key.kind == "Ingress" else _of_traefik if key.kind in TRAEFIK_ROUTES else _of_gateway_api
    return list(read(key.namespace, route.get("spec") or {}))


def has_other_backends(route: Object) -> bool:
    """Whether a route leads to something that is neither a Service nor the ingress controller itself, such as a TraefikService."""
    rules = [*(value_at(route, "spec.routes") or []), *(value_at(route, "spec.rules") or [])]
    references = (reference for rule in rules for reference in rule.get("services") or rule.get("backendRefs") or [])
    return any(reference.get("kind", "Service") != "Service" and not str(reference.get("name")).endswith("@internal") for reference in references)


def _of_ingress(namespace: str, spec: Object) -> Iterator[Entrance]:
    def backends(backend: Object | None) -> tuple[Backend, ...]:
        service = (backend or {}).get("service") or {}
        port = value_at(service, "port.number") or value_at(service, "port.name") or ""
        return (Backend(namespace, service["name"], str(port)),) if service.get("name") else ()

    default = backends(spec.get("defaultBackend"))
    for rule in spec.get("rules") or [{}]:
        for path in value_at(rule, "http.paths") or [{}]:
            yield Entrance(rule.get("host") or ANY_HOST, path.get("path") or "/", backends(path.get("backend")) or default)


def _of_traefik(namespace: str, spec: Object) -> Iterator[Entrance]:
    for route in spec.get("routes") or []:
        match = str(route.get("match", ""))
        path = _PATH.search(match)
        for host in [host for arguments in _HOSTS.findall(match) for host in _QUOTED.findall(arguments)] or [ANY_HOST]:
            yield Entrance(host, path[1] if path else "/", _services(namespace, route.get("services") or []))


def _of_gateway_api(namespace: str, spec: Object) -> Iterator[Entrance]:
    for rule in spec.get("rules") or [{}]:
        paths = dict.fromkeys(value_at(match, "path.value") or "/" for match in rule.get("matches") or [{}])
        backends = _services(namespace, rule.get("backendRefs") or [])
        yield from (Entrance(host, path, backends) for host in spec.get("hostnames") or [ANY_HOST] for path in paths)


def _services(namespace: str, references: list[Object]) -> tuple[Backend, ...]:
    services = (reference for reference in references if reference.get("kind", "Service") == "Service" and reference.get("name"))
    return tuple(Backend(service.get("namespace") or namespace, service["name"], str(service.get("port", ""))) for service in services)
