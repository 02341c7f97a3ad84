"""Reads the hosts, paths and Services of a route of any kind: Ingress, Traefik's IngressRoutes, and the Gateway API."""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import HTTP, TCP, UDP

Manifest = Mapping[str, Any]

ANY_HOST = "*"
GATEWAY_API = "gateway.networking.k8s.io"
GATEWAY_ROUTES = tuple(f"{protocol}Route.{GATEWAY_API}" for protocol in ("HTTP", "GRPC", "TLS", "TCP", "UDP"))
#: Traefik 2 also serves its kinds in the group traefik.containo.us.
TRAEFIK_GROUPS = ("traefik.io", "traefik.containo.us")
TRAEFIK_ROUTES = (
    "IngressRoute",
    "IngressRoute.traefik.containo.us",
    *(f"IngressRoute{protocol}.{group}" for protocol in ("TCP", "UDP") for group in TRAEFIK_GROUPS),
)
ROUTE_KINDS = ("Ingress", *TRAEFIK_ROUTES, *GATEWAY_ROUTES)
#: How the annotations begin with which an Ingress sets what an IngressRoute has in its fields.
OF_TRAEFIK = "traefik.ingress.kubernetes.io/"

#: One condition in a rule of Traefik, such as !PathPrefix(`/a`).
_MATCHER = re.compile(r"(!?)\s*(\w+)\(((?:\s*(?:`[^`]*`|\"[^\"]*\")\s*,?)*)\s*\)")
_QUOTED = re.compile(r"`([^`]*)`|\"([^\"]*)\"")
_HOST_MATCHERS = ("Host", "HostSNI", "HostHeader")
_PREFIX, _EXACT, _PATTERN = "prefix", "exact", "pattern"
_PATH_MATCHERS = {"PathPrefix": _PREFIX, "Path": _EXACT, "Exact": _EXACT, "PathRegexp": _PATTERN, "RegularExpression": _PATTERN}
_LITERAL_START = re.compile(r"\^?([\w/~%-]*(?:\\?\.[\w-][\w/~%-]*)*)")


class Backend(NamedTuple):
    """A port of a Service, by its number or its name."""

    namespace: str
    name: str
    port: str

    @property
    def service(self) -> ObjectKey:
        return ObjectKey("Service", self.namespace, self.name)


class RouteRule(NamedTuple):
    """Where the requests for a host and a path go."""

    host: str
    path: str
    backends: tuple[Backend, ...]
    match: str = _PREFIX  # how `path` is compared
    is_conditional: bool = False  # a request needs more than the host and the path, such as a header

    @property
    def example_path(self) -> str:
        """A path whose requests this rule gets; "" if none is known."""
        if self.is_conditional:
            return ""
        return _example_of(self.path) if self.match == _PATTERN else self.path

    def serves(self, path: str) -> bool:
        example, path = self.example_path, path.partition("?")[0]
        if self.match == _PATTERN:
            return bool(example and re.match(self.path, path))
        return bool(example) and (path == example or (self.match == _PREFIX and path.startswith(f"{example.rstrip('/')}/")))


def rules_of(route: ObjectKey, objects: Mapping[ObjectKey, Manifest]) -> list[RouteRule]:
    """The rules of a route. A rule without a host has `ANY_HOST`. `objects` has the route, and the TraefikServices that it may name."""
    spec = objects[route].get("spec") or {}
    if route.kind in TRAEFIK_ROUTES:
        return list(_of_traefik(route.namespace, spec, objects))
    return list((_of_ingress if route.kind == "Ingress" else _of_gateway_api)(route.namespace, spec))


def protocol_of(kind: str) -> str:
    """What a route of this kind carries."""
    short = kind.partition(".")[0]
    return HTTP if short in ("Ingress", "IngressRoute", "HTTPRoute") else UDP if UDP in short else TCP


def covers(pattern: str, host: str) -> bool:
    """Whether a host name, which can begin with `*`, includes another one."""
    return pattern == host or (pattern.startswith("*") and host.endswith(pattern[1:]))


def tls_of(kind: str, route: Manifest, host: str) -> tuple[bool, str]:
    """Whether an Ingress or a route of Traefik asks for TLS on a host, and the Secret with its certificate; "" for the default one."""
    tls = value_at(route, "spec.tls")
    if kind != "Ingress":
        return tls is not None, str(value_at(tls, "secretName") or "")
    entries = [entry for entry in tls or [] if any(covers(name, host) for name in entry.get("hosts") or [ANY_HOST])]
    is_asked_for = (route["metadata"].get("annotations") or {}).get(f"{OF_TRAEFIK}router.tls") == "true"
    return bool(entries) or is_asked_for, next((str(entry["secretName"]) for entry in entries if entry.get("secretName")), "")


def entry_points_of(route: Manifest) -> list[str]:
    """The entry points of Traefik that a route names; [] for all."""
    annotation = (route["metadata"].get("annotations") or {}).get(f"{OF_TRAEFIK}router.entrypoints") or ""
    return list(value_at(route, "spec.entryPoints") or [name.strip() for name in annotation.split(",") if name.strip()])


def other_backends(route: Manifest) -> list[Manifest]:
    """The references of a route to backends that are neither Services nor the ingress controller itself, such as TraefikServices."""
    rules = [*(value_at(route, "spec.routes") or []), *(value_at(route, "spec.rules") or [])]
    references = (reference for rule in rules for reference in rule.get("services") or rule.get("backendRefs") or [])
    return [reference for reference in references if not _is_service(reference) and not str(reference.get("name")).endswith("@internal")]


def parts_of(traefik_service: Manifest) -> list[Manifest]:
    """The references of a TraefikService to the Services and TraefikServices that answer for it. A mirror does not answer."""
    kinds = [kind for kind in (traefik_service.get("spec") or {}).values() if isinstance(kind, Mapping)]
    parts = (part for kind in kinds for part in (kind, *(kind.get("services") or []), kind.get("service"), kind.get("fallback")))
    return [part for part in parts if isinstance(part, Mapping) and part.get("name")]


def _of_ingress(namespace: str, spec: Manifest) -> Iterator[RouteRule]:
    def backends(backend: Manifest | None) -> tuple[Backend, ...]:
        service = (backend or {}).get("service") or {}
        port = value_at(service, "port.number") or value_at(service, "port.name") or ""
        return (Backend(namespace, service["name"], str(port)),) if service.get("name") else ()

    default, rules = backends(spec.get("defaultBackend")), spec.get("rules") or [{}]
    for rule in rules:
        for entry in value_at(rule, "http.paths") or [{}]:
            path = entry.get("path") or "/"
            match = _PATTERN if re.search(r"[(*$+?\[]", path) else _EXACT if entry.get("pathType") == "Exact" else _PREFIX
            yield RouteRule(rule.get("host") or ANY_HOST, path, backends(entry.get("backend")) or default, match)
    if default and all(value_at(rule, "http.paths") for rule in rules):  # it gets what no rule of any route wants
        yield RouteRule(ANY_HOST, "/", default, is_conditional=True)


def _of_traefik(namespace: str, spec: Manifest, objects: Mapping[ObjectKey, Manifest]) -> Iterator[RouteRule]:
    for route in spec.get("routes") or []:
        hosts, paths, is_conditional = list[str](), list[tuple[str, str]](), False
        for negated, matcher, arguments in _MATCHER.findall(str(route.get("match", ""))):
            values = ["".join(value) for value in _QUOTED.findall(arguments)]
            if matcher in _HOST_MATCHERS and not negated:
                hosts += values
            elif matcher in _PATH_MATCHERS and not negated:
                paths += [(value, _PATH_MATCHERS[matcher]) for value in values]
            elif matcher not in _PATH_MATCHERS or "/" in values:
                is_conditional = True
        backends = tuple(dict.fromkeys(_behind(namespace, route.get("services") or [], objects, set())))
        for host in dict.fromkeys(hosts or [ANY_HOST]):
            yield from (RouteRule(host, path, backends, match, is_conditional) for path, match in paths or [("/", _PREFIX)])


def _behind(namespace: str, references: Iterable[Manifest], objects: Mapping[ObjectKey, Manifest], seen: set[ObjectKey]) -> Iterator[Backend]:
    """The Services behind references of Traefik, also through TraefikServices, which can name each other."""
    for reference in references:
        yield from _services(namespace, [reference])
        for group in TRAEFIK_GROUPS if reference.get("kind") == "TraefikService" else ():
            key = ObjectKey(f"TraefikService.{group}", reference.get("namespace") or namespace, str(reference.get("name")))
            if key in objects and key not in seen:
                yield from _behind(key.namespace, parts_of(objects[key]), objects, seen | {key})


def _of_gateway_api(namespace: str, spec: Manifest) -> Iterator[RouteRule]:
    for rule in spec.get("rules") or [{}]:
        backends = _services(namespace, rule.get("backendRefs") or [])
        for host in spec.get("hostnames") or [ANY_HOST]:
            for match in rule.get("matches") or [{}]:
                how = _PATH_MATCHERS.get(value_at(match, "path.type"), _PREFIX)
                is_conditional = bool(match.get("headers") or match.get("queryParams") or match.get("method", "GET") != "GET")
                yield RouteRule(host, value_at(match, "path.value") or "/", backends, how, is_conditional)


def _services(namespace: str, references: Iterable[Manifest]) -> tuple[Backend, ...]:
    services = (reference for reference in references if _is_service(reference) and reference.get("name"))
    return tuple(Backend(service.get("namespace") or namespace, service["name"], str(service.get("port", ""))) for service in services)


def _is_service(reference: Manifest) -> bool:
    return (reference.get("kind") or "Service") == "Service"


def _example_of(pattern: str) -> str:
    """The literal start of a regular expression, if the expression matches it."""
    start = _LITERAL_START.match(pattern)
    example = (start[1] if start else "").replace("\\", "") or "/"
    try:
        return example if example.startswith("/") and re.fullmatch(pattern, example) else ""
    except re.error:  # the controllers have other dialects
        return ""
