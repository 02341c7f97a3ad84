"""Traefik: turns Ingresses and IngressRoutes into routers. The one with the highest priority answers a request.

It runs with the options of K3s' chart: empty Services are allowed, ExternalName Services and references to other namespaces are not.

Reproduces facts/traefik#rules-and-priorities, facts/simplifications#network, facts/traefik#empty-services,
facts/traefik#forwarding-to-another-cluster, facts/traefik#entry-points, facts/traefik#middlewares and facts/traefik#https-to-the-backend.
"""

import ast
import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from portkey_migrate.lab.controllers.controller import Key, is_active, items_at
from portkey_migrate.lab.controllers.ingress import SERVICE, Configuration, IngressController, Location
from portkey_migrate.lab.objects.store import Object

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

# ---- rules ----
# The rules of Traefik's routers: Host(`a`) && (PathPrefix(`/b`) || Path(`/c`)).

#: `(matcher, value)`, or an operator with its operands: `("&&", a, b)`, `("||", a, b)`, `("!", a)`.
Rule = tuple[Any, ...]

_TOKEN = re.compile(r"""`([^`]*)`|"([^"]*)"|&&|\|\||[!\n'#~,]|\b(?:and|or)\b""")
_IN_PYTHON = {"&&": " and ", "||": " or ", "!": "~", "\n": " "}
#: Whether a value matches a host and a path. PathPrefix compares characters, so `/a` also matches `/ab`.
_MATCHERS: dict[str, Callable[[str, str, str], bool]] = {
    "Host": lambda value, host, _: value.lower() == host.lower(),
    "HostRegexp": lambda value, host, _: re.search(value, host, re.IGNORECASE) is not None,
    "Path": lambda value, _, path: value == path,
    "PathPrefix": lambda value, _, path: path.startswith(value),
    "PathRegexp": lambda value, _, path: re.search(value, path) is not None,
}


class RuleError(ValueError):
    """The rule cannot be read. Traefik logs that and ignores the route."""


def parse_rule(text: str) -> Rule:
    """With other spellings of its operators and strings, a rule has Python's syntax. What only Python accepts becomes an invalid `?`."""
    in_python = _TOKEN.sub(lambda token: repr(token[token.lastindex]) if token.lastindex else _IN_PYTHON.get(token[0], "?"), text)
    try:
        return _rule(ast.parse(in_python.strip(), mode="eval").body)
    except SyntaxError:
        raise RuleError(f"cannot read the rule {text}") from None


def _rule(node: ast.expr) -> Rule:
    match node:
        case ast.BoolOp(op=operator, values=operands):
            return ("||" if isinstance(operator, ast.Or) else "&&", *map(_rule, operands))
        case ast.UnaryOp(op=ast.Invert(), operand=operand):
            return ("!", _rule(operand))
        case ast.Call(func=ast.Name(id=matcher), args=[ast.Constant(value=str() as value)]):
            if matcher not in _MATCHERS:
                raise NotImplementedError(f"the lab does not simulate the matcher {matcher}(`{value}`)")
            return matcher, value
    raise SyntaxError


def rule_matches(rule: Rule, host: str, path: str) -> bool:
    """Whether a request matches."""
    kind, *operands = rule
    if kind in _MATCHERS:
        return _MATCHERS[kind](operands[0], host, path)
    results = (rule_matches(operand, host, path) for operand in operands)
    return all(results) if kind == "&&" else any(results) if kind == "||" else not next(results)


def rule_hosts(rule: Rule) -> Iterator[str]:
    """The hosts that a rule names."""
    if rule[0] == "Host":
        yield rule[1]
    elif rule[0] in ("&&", "||", "!"):
        for operand in rule[1:]:
            yield from rule_hosts(operand)


# ---- routers ----

CONTROLLER = "traefik.io/ingress-controller"
#: Seconds for which a loaded configuration stays, whatever changes (`providersThrottleDuration`).
THROTTLE = 2.0
_PORTS = {"web": 80, "websecure": 443}
_ANNOTATION = "traefik.ingress.kubernetes.io/router."
_PROVIDER = "@kubernetescrd"
_WORDS = {
    301: "Moved Permanently", 302: "Found", 400: "Client sent an HTTP request to an HTTPS server.\n", 404: "404 page not found\n",
    418: "I'm a teapot", 500: "Internal Server Error", 502: "Bad Gateway", 503: "no available server\n",
}  # fmt: skip


@dataclass(frozen=True)
class Router(Location):
    """One rule with its Service and its middlewares."""

    rule: Rule = ()
    ports: tuple[int, ...] = ()
    priority: int = 0
    middlewares: tuple[Object, ...] = ()  # the specs, in the order in which they act
    fails: int = 0  # the status with which Traefik answers instead of the Service

    def own_answer(self, url: str) -> tuple[int, str]:
        """A redirect of a middleware comes before the Service is asked."""
        for one in self.middlewares:
            redirect = one.get("redirectRegex") or _scheme_redirect(one)
            if redirect and re.search(redirect["regex"], url):
                replacement = re.sub(r"\$\{?(\w+)\}?", r"\\g<\1>", redirect["replacement"])
                target = re.sub(redirect["regex"], replacement, url, count=1)
                if target != url:
                    return 301 if redirect.get("permanent") else 302, target
        return (self.fails or (0 if self.backend else 503)), ""

    def rewritten(self, path: str) -> str:
        for one in self.middlewares:
            for prefix in (one.get("stripPrefix") or {}).get("prefixes", ()):
                if path.startswith(prefix):
                    path = "/" + path.removeprefix(prefix).lstrip("/")
                    break
            if "addPrefix" in one:
                path = one["addPrefix"]["prefix"] + path
        return path


def _scheme_redirect(middleware: Object) -> Object | None:
    wanted = middleware.get("redirectScheme")
    return {"regex": r"^https?://", "replacement": f"{wanted['scheme']}://", "permanent": wanted.get("permanent")} if wanted else None


@dataclass
class Traefik(IngressController):
    """One cluster's Traefik behind the address of its Service."""

    name = "traefik"
    service = ("kube-system", "traefik")
    kinds = frozenset({"Ingress", "IngressClass", "IngressRoute", "Middleware", "ServersTransport", "Service", "EndpointSlice", "Secret"})

    routers: tuple[Router, ...] = ()

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        for key, _ in super().affected_keys(world, kind, obj, old, new):
            yield key, max(world.latency("traefik", self.cluster), self.last_sync + THROTTLE - world.now)

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        before, last_sync = (self.loaded, self.routers), self.last_sync
        super().handle_key(world, now, key)
        if (self.loaded, self.routers) == before:
            self.last_sync = last_sync  # nothing to load, so the next change does not wait

    def location_for(self, host: str, path: str, port: int) -> Location | None:
        return next((one for one in self.routers if port in one.ports and rule_matches(one.rule, host, path)), None)

    def page(self, status: int) -> tuple[str, str]:
        return "text/plain; charset=utf-8", _WORDS[status]

    def is_responsible(self, world: Simulation, ingress: Object) -> bool:
        """An Ingress of its class, or without any."""
        name = ingress["spec"].get("ingressClassName")
        if name is None:
            return ingress["metadata"].get("annotations", {}).get("kubernetes.io/ingress.class", "") in ("", "traefik")
        ingress_class = self.get(world, "IngressClass", "", name)
        return ingress_class is not None and ingress_class["spec"].get("controller") == CONTROLLER

    # ---- the configuration ----

    def _build_configuration(self, world: Simulation) -> Configuration:
        certificates: dict[str, str] = {}
        routers: list[tuple[str, Router]] = []
        for one in self.list(world, "Ingress"):
            if is_active(one) and self.is_responsible(world, one):
                for tls in one["spec"].get("tls", ()):
                    self._add_certificate(world, one, tls.get("secretName", ""), tls.get("hosts", ()), certificates)
                routers += [(_name(one), router) for router in self._routers_of_ingress(world, one)]
        for one in self.list(world, "IngressRoute"):
            if is_active(one):
                found = list(self._routers_of_route(world, one))
                names = [host for router in found for host in rule_hosts(router.rule)]
                self._add_certificate(world, one, (one["spec"].get("tls") or {}).get("secretName", ""), names, certificates)
                routers += [(_name(one), router) for router in found]
        self.routers = tuple(router for _, router in sorted(routers, key=lambda one: (-one[1].priority, one[0])))
        return Configuration({}, certificates)

    def _routers_of_ingress(self, world: Simulation, ingress: Object) -> Iterator[Router]:
        """A path whose Service is missing, or has no EndpointSlice at all, is ignored."""
        annotations, namespace = ingress["metadata"].get("annotations", {}), ingress["metadata"]["namespace"]
        named = [one.strip() for one in annotations.get(_ANNOTATION + "middlewares", "").split(",") if one.strip()]
        middlewares = [self._middleware_by_name(world, one) for one in named]
        entry_points = [one.strip() for one in annotations.get(_ANNOTATION + "entrypoints", "web,websecure").split(",")]
        for rule in ingress["spec"].get("rules", ()):
            for path in items_at(rule, "http", "paths"):
                service = path["backend"]["service"]
                found = self._servers(world, namespace, service["name"], service["port"])
                if found is None or None in middlewares or not self._slices(world, namespace, service["name"]):
                    continue
                matcher = "Path" if path.get("pathType") == "Exact" else "PathPrefix"
                parts = [f"Host(`{rule['host']}`)"] if rule.get("host") else []
                text = " && ".join([*parts, *([f"{matcher}(`{path['path']}`)"] if path.get("path") else [])])
                yield self._router(world, text, entry_points, int(annotations.get(_ANNOTATION + "priority", 0)), middlewares, namespace, found)

    def _routers_of_route(self, world: Simulation, ingress_route: Object) -> Iterator[Router]:
        """A route with an error, such as a missing Service, is ignored."""
        namespace, spec = ingress_route["metadata"]["namespace"], ingress_route["spec"]
        for route in spec.get("routes", ()):
            middlewares = [self._middleware(world, namespace, one) for one in route.get("middlewares", ())]
            services = [self._service(world, namespace, one) for one in route.get("services", ())]
            if None in middlewares or None in services or not services:
                continue
            servers = tuple(server for one in services if one for server in one[0])
            found = (servers, next((one[1] for one in services if one and one[1]), {}))
            try:
                entry_points = spec.get("entryPoints", ("web", "websecure"))
                yield self._router(world, route["match"], entry_points, int(route.get("priority", 0)), middlewares, namespace, found)
            except RuleError:
                continue

    def _router(  # its parts
        self, world: Simulation, text: str, entry_points: Iterable[str], priority: int, middlewares: list[Any], namespace: str,
        found: tuple[tuple[str, ...], Object],
    ) -> Router:  # fmt: skip
        servers, service = found
        https, transport = service.get("scheme") == "https", self._transport(world, namespace, service.get("serversTransport", ""))
        fails = 418 if service.get("name") == "noop@internal" else 500 if https and not transport.get("insecureSkipVerify") else 0
        return Router(
            path="", exact=False, regex=False, backend=servers, https=https, rule=parse_rule(text),
            ports=tuple(_PORTS[one] for one in entry_points if one in _PORTS), priority=priority or len(text), middlewares=tuple(middlewares),
            fails=fails,
        )  # fmt: skip

    def _transport(self, world: Simulation, namespace: str, name: str) -> Object:
        """How it connects to a backend with HTTPS. Without one, the certificate of an IP address cannot be verified."""
        name = name.removesuffix(_PROVIDER).removeprefix(f"{namespace}-") if name.endswith(_PROVIDER) else name
        return (self.get(world, "ServersTransport", namespace, name) or {}).get("spec") or {}

    def _middleware(self, world: Simulation, namespace: str, reference: Object) -> Object | None:
        if reference.get("namespace", namespace) != namespace:
            return None  # another namespace is not allowed
        found = self.get(world, "Middleware", namespace, reference["name"])
        return None if found is None else dict(found["spec"])

    def _middleware_by_name(self, world: Simulation, name: str) -> Object | None:
        """The middleware of an annotation: NAMESPACE-NAME@kubernetescrd, from any namespace."""
        for one in self.list(world, "Middleware"):
            if f"{one['metadata']['namespace']}-{one['metadata']['name']}{_PROVIDER}" == name:
                return dict(one["spec"])
        return None

    # ---- Services ----

    def _service(self, world: Simulation, namespace: str, reference: Object) -> tuple[tuple[str, ...], Object] | None:
        """The servers of a Service in an IngressRoute, and how to reach them; None for an error."""
        if reference.get("kind") == "TraefikService" and reference["name"] == "noop@internal":
            return ("",), {"name": reference["name"]}
        if reference.get("kind", "Service") != "Service":
            raise NotImplementedError(f"the lab does not simulate {reference['kind']} {reference['name']} as a service of an IngressRoute")
        if reference.get("namespace", namespace) != namespace:
            return None  # another namespace is not allowed
        port = reference.get("port", "")
        found = self._servers(world, namespace, reference["name"], {"number": port} if isinstance(port, int) else {"name": port})
        return (
            None if found is None else (found[0], {**found[1], **{key: reference[key] for key in ("scheme", "serversTransport") if key in reference}})
        )

    def _servers(self, world: Simulation, namespace: str, name: str, port: Object) -> tuple[tuple[str, ...], Object] | None:
        """The ready endpoints of a Service, and its settings. None for a Service that it does not use."""
        service = self.get(world, "Service", namespace, name)
        if service is None or not is_active(service) or service["spec"].get("type") == "ExternalName":
            return None
        wanted = (port.get("number"), port.get("name"))
        spec = next((one for one in service["spec"].get("ports", ()) if one["port"] == wanted[0] or one.get("name", "") == wanted[1]), None)
        if spec is None:
            return None
        annotations = service["metadata"].get("annotations", {})
        settings = {key: annotations[f"traefik.ingress.kubernetes.io/service.{key.lower()}"] for key in ("serversScheme", "serversTransport")
                    if f"traefik.ingress.kubernetes.io/service.{key.lower()}" in annotations}  # fmt: skip
        https = spec["port"] == 443 or spec.get("name", "").startswith("https")  # noqa: PLR2004 (the port of HTTPS)
        settings["scheme"] = settings.pop("serversScheme", "https" if https else "http")
        out = []
        for one in self._slices(world, namespace, name):
            number = next((other["port"] for other in one.get("ports") or () if other.get("name", "") == spec.get("name", "")), None)
            for end in one.get("endpoints") or () if number else ():
                if end.get("conditions", {}).get("ready"):
                    out += [f"{address}:{number}" for address in end["addresses"]]
        return tuple(dict.fromkeys(out)), settings

    def _slices(self, world: Simulation, namespace: str, service: str) -> list[Object]:
        return [one for one in self.list(world, "EndpointSlice", namespace) if one["metadata"].get("labels", {}).get(SERVICE) == service]


def _name(obj: Object) -> str:
    return f"{obj['metadata']['namespace']}/{obj['kind']}/{obj['metadata']['name']}"
