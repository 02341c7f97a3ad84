"""Traefik: forwards requests from the source's Traefik to the other cluster, and tests that path before users need it.

`ingress_nginx.py` does the same for ingress-nginx. Where Traefik needs only other fields, the steps here extend those.
"""

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD
from portkey_migrate.core.model import Change, Fields, Observation, Ref, escape_key
from portkey_migrate.core.steps import Step, inventory_of
from portkey_migrate.core.titles import SWITCHES_USERS, Title
from portkey_migrate.inspection.network.routes import OF_TRAEFIK
from portkey_migrate.traffic.earlier_releases import probe_checks
from portkey_migrate.traffic.earlier_releases.ingress_nginx import OnSource, ProbeIngress, ProxyService, closed_service, own, redirected, rule, tls
from portkey_migrate.traffic.earlier_releases.names import CLOSED, PROBE, PROXY, key_path, key_url
from portkey_migrate.traffic.external_dns import EXCLUDE

_TRANSPORT = f"metadata.annotations.{escape_key(OF_TRAEFIK + 'service.serverstransport')}"
_MIDDLEWARES = f"metadata.annotations.{escape_key(OF_TRAEFIK + 'router.middlewares')}"
_PRIORITY = f"metadata.annotations.{escape_key(OF_TRAEFIK + 'router.priority')}"
#: More than the length of any rule, so that a probe wins over the routes of the app (facts/traefik#rules-and-priorities).
_FIRST = "1000000"
_HTTPS = 443


class ProxyTransport(OnSource):
    """Lets the source's Traefik use HTTPS to the target's ingress, whose address is not in its certificate (facts/traefik#https-to-the-backend)."""

    kind = "traefik-transport"
    object_kind = "ServersTransport"

    def desired(self, observed: Observation, context: Context) -> Fields:
        name = next(host.name for host in inventory_of(context).hosts_in(self.namespace) if host.public_port == _HTTPS)
        return {"spec.insecureSkipVerify": True, "spec.serverName": name, MADE_BY_FIELD: context.key}


class TraefikProxyService(ProxyService):
    """Creates a Service without a selector on the source. It represents the target's ingress, with the transport of `ProxyTransport`."""

    kind = "traefik-proxy-service"

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {**super().desired(observed, context), _TRANSPORT: _global_name(self.namespace, own(context, PROXY))}


class ProbeMiddleware(ProbeIngress):
    """Creates the Middleware of a probe: on the target a redirect to a unique URL, on the source the removal of a part of the path."""

    kind = "traefik-probe-middleware"
    name_format = "{kind}:{side}/{namespace}"
    object_kind = "Middleware"

    def desired(self, observed: Observation, context: Context) -> Fields:
        if self.side == "target":
            # It redirects before a Pod is asked (facts/traefik#middlewares).
            return {"spec.redirectRegex": {"regex": "^.*$", "replacement": key_url(context.key)}, MADE_BY_FIELD: context.key}
        return {"spec.stripPrefix": {"prefixes": [probe_checks.new_prefix(context, self.namespace)]}, MADE_BY_FIELD: context.key}


class TraefikProbe(ProbeIngress):
    """Creates the Ingresses that test the path before users need it. They use the Middlewares of `ProbeMiddleware`."""

    kind = "traefik-probe"

    def desired(self, observed: Observation, context: Context) -> Fields:
        hosts = inventory_of(context).hosts_in(self.namespace)
        if self.side == "target":
            rules = [rule(host.name, key_path(context.key), "Exact", host.service, host.port) for host in hosts]
        else:
            prefix = probe_checks.new_prefix(context, self.namespace)
            paths = [(host, prefix + path) for host in hosts for path in probe_checks.forwarded_paths(context, host)]
            rules = [rule(host.name, path, "Exact", own(context, PROXY), host.public_port) for host, path in paths]
        return {
            "spec.ingressClassName": "traefik",
            "spec.rules": rules,
            **tls(hosts),
            _MIDDLEWARES: _global_name(self.namespace, own(context, PROBE)),
            _PRIORITY: _FIRST,
            EXCLUDE: "true",
            MADE_BY_FIELD: context.key,
        }


class TraefikRoute(Step):
    """The switchover: makes the target's ingress the backend of a route of the source. From its first attempt, new writes may land on Talos."""

    kind = "traefik-route"
    name_format = "{kind}:source/{route_kind}/{route}"
    title = SWITCHES_USERS
    effect = "routes:target"
    switchover = True
    route_kind: str
    namespace: str
    route: str

    def ref(self, context: Context) -> Ref:
        return Ref("source", self.route_kind, self.namespace, self.route)

    def desired(self, observed: Observation, context: Context) -> Fields:
        host = next(host for host in inventory_of(context).hosts_in(self.namespace) if (host.kind, host.ingress) == (self.route_kind, self.route))
        return _with_backend(self.route_kind, observed.object or {}, own(context, PROXY), host.public_port)


class TraefikCloseRoute(TraefikRoute):
    """Answers users with 503 while a rollback moves the app back to the source. It changes the same fields as `TraefikRoute`."""

    kind = "traefik-close"
    title = Title()
    effect = "routes:nobody"
    switchover = False

    def desired(self, observed: Observation, context: Context) -> Fields:
        return _with_backend(self.route_kind, observed.object or {}, own(context, CLOSED), 80)

    def manual_change(self, recorded_changes: Mapping[str, Change]) -> Change | None:
        switched = recorded_changes.get(TraefikRoute(self.route_kind, self.namespace, self.route).name)
        if switched is None or switched.before is None or switched.after is None:
            return None
        original = {"spec": {path.removeprefix("spec."): value for path, value in switched.before.items()}}
        return Change(switched.ref, switched.after, _with_backend(self.route_kind, original, closed_service(switched), 80))


def _with_backend(kind: str, found: Mapping[str, Any], service: str, port: int) -> Fields:
    """The complete list of rules, because a merge patch replaces it."""
    if kind == "Ingress":
        return {"spec.rules": redirected(found, service, port)}
    backend = {"name": service, "port": port, **({"scheme": "https", "serversTransport": service} if port == _HTTPS else {})}
    return {"spec.routes": [{**route, "services": [backend]} for route in found.get("spec", {}).get("routes", [])]}


def _global_name(namespace: str, name: str) -> str:
    """How an annotation names a Middleware or a ServersTransport."""
    return f"{namespace}-{name}@kubernetescrd"
