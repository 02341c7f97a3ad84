"""ingress-nginx: forwards requests from the source's ingress to the target's. The path is created and tested while `prepared`.

DNS does not change (facts/ingress-nginx#forwarding-to-another-ingress). The annotations `proxy-ssl-*` only work together with
`proxy-ssl-secret` (facts/ingress-nginx#tls-to-the-backend), so they are always set together.
"""

import re
from collections.abc import Iterable, Mapping
from typing import Any, ClassVar
from urllib.parse import unquote

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, of_app
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import Change, Fields, Host, Observation, Ref, Side, escape_key
from portkey_migrate.core.steps import Step, inventory_of
from portkey_migrate.core.titles import SWITCHES_USERS, Title
from portkey_migrate.traffic.earlier_releases import probe_checks
from portkey_migrate.traffic.earlier_releases.names import CLOSED, PROBE, PROXY, key_path, key_url, nginx_annotation
from portkey_migrate.traffic.external_dns import EXCLUDE


def own(context: Context, name: str) -> str:
    """The name of an object that the app has for itself."""
    return of_app(name, inventory_of(context).own_name)


def _host(context: Context, namespace: str, ingress: str) -> Host:
    """The host that an Ingress of the app serves."""
    return next(host for host in inventory_of(context).hosts_in(namespace) if host.ingress == ingress)


def _ports(context: Context, namespace: str) -> list[int]:
    """The ports of the target's ingress that the hosts in a namespace need."""
    return sorted({host.public_port for host in inventory_of(context).hosts_in(namespace)})


def _upstream(host: Host) -> dict[str, Any]:
    """Annotations that make the source's ingress use TLS towards the target's, with the app's host name."""
    if not host.tls_secret:
        return {}
    return {
        nginx_annotation("backend-protocol"): "HTTPS",
        nginx_annotation("proxy-ssl-secret"): f"{host.namespace}/{host.tls_secret}",
        nginx_annotation("proxy-ssl-server-name"): "on",
        nginx_annotation("proxy-ssl-name"): host.name,
    }


def tls(hosts: Iterable[Host]) -> dict[str, Any]:
    entries = [{"hosts": [host.name], "secretName": host.tls_secret} for host in hosts if host.tls_secret]
    return {"spec.tls": entries} if entries else {}


class OnSource(Step):
    """Creates an object of the app in one of its namespaces."""

    name_format = "{kind}:source/{namespace}"
    verbs = ("get", "create", "delete")
    object_kind: ClassVar[str]
    object_name: ClassVar[str] = PROXY
    namespace: str

    def ref(self, context: Context) -> Ref:
        return Ref("source", self.object_kind, self.namespace, own(context, self.object_name))


class ProxyService(OnSource):
    """Creates a Service without a selector on the source. It represents the target's ingress."""

    kind = "proxy-service"
    name_format = "proxy-service:source/{namespace}"  # also for Traefik
    object_kind = "Service"

    def desired(self, observed: Observation, context: Context) -> Fields:
        ports = [{"name": f"ingress-{port}", "port": port, "protocol": "TCP", "targetPort": port} for port in _ports(context, self.namespace)]
        return {"spec.ports": ports, MADE_BY_FIELD: context.key}


class ProxyEndpoints(OnSource):
    """Gives that Service the address of the target's ingress."""

    kind = "proxy-endpoints"
    object_kind = "EndpointSlice"

    def desired(self, observed: Observation, context: Context) -> Fields:
        inventory = inventory_of(context)
        if not inventory.target_address:
            raise Blocked("the target's ingress has no address", check="target-ingress-answers")
        return {
            "addressType": "IPv4",
            "endpoints": [{"addresses": [inventory.target_address], "conditions": {"ready": True}}],
            "ports": [{"name": f"ingress-{port}", "port": port, "protocol": "TCP"} for port in _ports(context, self.namespace)],
            f"metadata.labels.{escape_key('kubernetes.io/service-name')}": own(context, PROXY),
            MADE_BY_FIELD: context.key,
        }


class ClosedService(OnSource):
    """Creates a Service without endpoints on the source. An Ingress that uses it answers 503, after which clients retry."""

    kind = "closed-service"
    object_kind = "Service"
    object_name = CLOSED

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {
            "spec.ports": [{"name": "closed", "port": 80, "protocol": "TCP", "targetPort": 80}],
            f"spec.selector.{escape_key('portkey-migrate.io/closed')}": "true",
            MADE_BY_FIELD: context.key,
        }


class ProbeIngress(Step):
    """Creates Ingresses that test the path before users need it: a redirect with a unique URL on the target, and a path to it on the source."""

    kind = "probe"
    name_format = "probe:{side}/{namespace}"  # also for Traefik
    verbs = ("get", "create", "delete")
    object_kind: ClassVar[str] = "Ingress"
    side: Side
    namespace: str

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, self.object_kind, self.namespace, own(context, PROBE))

    def desired(self, observed: Observation, context: Context) -> Fields:
        hosts = inventory_of(context).hosts_in(self.namespace)
        common = {"spec.ingressClassName": "nginx", **tls(hosts), EXCLUDE: "true", MADE_BY_FIELD: context.key}
        if self.side == "target":
            # A redirect works without endpoints (facts/ingress-nginx#redirects).
            rules = [rule(host.name, key_path(context.key), "Exact", host.service, host.port) for host in hosts]
            return {**common, nginx_annotation("temporal-redirect"): key_url(context.key), "spec.rules": rules}
        # The annotations are for all hosts. ingress-nginx answers on both ports, and chooses the app by the Host header of each request.
        first = next((host for host in hosts if host.tls_secret), hosts[0])
        annotations = {nginx_annotation("use-regex"): "true", nginx_annotation("rewrite-target"): "/$1", **_upstream(first)}
        prefix = probe_checks.new_prefix(context, self.namespace)
        paths = [(host, f"{prefix}/({_any_of(probe_checks.forwarded_paths(context, host))})$") for host in hosts]
        return {
            **common,
            **annotations,
            "spec.rules": [rule(host.name, path, "ImplementationSpecific", own(context, PROXY), first.public_port) for host, path in paths],
        }


def _any_of(paths: Iterable[str]) -> str:
    """A regular expression for paths without their first slash. It has no backslash, which would pass through the quoting of nginx.conf."""
    return "|".join(re.sub(r"[^\w/-]", ".", unquote(path).removeprefix("/")) for path in paths)


class Route(Step):
    """The switchover: makes the target's ingress the backend of the source's Ingress. From its first attempt, new writes may land on Talos."""

    kind = "route"
    name_format = "route:source/{ingress}"
    title = SWITCHES_USERS
    effect = "routes:target"
    switchover = True
    namespace: str
    ingress: str

    def ref(self, context: Context) -> Ref:
        return Ref("source", "Ingress", self.namespace, self.ingress)

    def desired(self, observed: Observation, context: Context) -> Fields:
        host = _host(context, self.namespace, self.ingress)
        return {"spec.rules": redirected(observed.object or {}, own(context, PROXY), host.public_port), **_upstream(host)}


class CloseRoute(Route):
    """Answers users with 503 while a rollback moves the app back to the source. It changes the same fields as `Route`."""

    kind = "close"
    name_format = "close:source/{ingress}"
    title = Title()
    effect = "routes:nobody"
    switchover = False

    def desired(self, observed: Observation, context: Context) -> Fields:
        off = dict.fromkeys(_upstream(_host(context, self.namespace, self.ingress)))
        return {"spec.rules": redirected(observed.object or {}, own(context, CLOSED), 80), **off}

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        route = recorded_changes.get(f"route:source/{self.ingress}")
        if route is None or route.before is None or route.after is None:
            return None
        rules = redirected({"spec": {"rules": route.before["spec.rules"]}}, closed_service(route), 80)
        return Change(route.ref, route.after, {**dict.fromkeys(route.after), "spec.rules": rules})


def closed_service(switchover: Change) -> str:
    """The name of the app's Service without endpoints. It ends like that of the Service to which the switchover has led a route."""
    return CLOSED + str(re.findall(rf"'name': '{PROXY}([^']*)'|$", str(switchover.after))[0])


def rule(host: str, path: str, path_type: str, service: str, port: int) -> dict[str, Any]:
    backend = {"service": {"name": service, "port": {"number": port}}}
    return {"host": host, "http": {"paths": [{"backend": backend, "path": path, "pathType": path_type}]}}


def redirected(ingress: Mapping[str, Any], service: str, port: int) -> list[dict[str, Any]]:
    """The Ingress's rules with another backend. They are complete because a merge patch replaces the whole list."""
    backend, rules = {"service": {"name": service, "port": {"number": port}}}, ingress.get("spec", {}).get("rules", [])
    return [{**rule, "http": {**rule["http"], "paths": [{**path, "backend": backend} for path in rule["http"]["paths"]]}} for rule in rules]
