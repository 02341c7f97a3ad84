"""Whether Talos can serve the routes of an app as they are."""

from __future__ import annotations

from collections.abc import Iterator

from portkey_migrate.apps.network.route_addresses import GATEWAY, TRAEFIK, readable, route_servers
from portkey_migrate.apps.network.routes import GATEWAY_ROUTES, TRAEFIK_GROUPS
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Host, value_at
from portkey_migrate.core.model.model_object_key import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok, unknown, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed

_LEAVE = "or add the route to the app's `leave-behind` in phases/apps.yaml"


@check(
    real_case="test_addresses.py::test_preflight_names_what_keeps_an_app_from_its_users",
    needs_target=False,
    sources="facts/traefik#the-default-certificate",
)
def routes_are_served(context: Context) -> CheckResult:
    """Talos has each IngressClass, Gateway and listener that a route of the app names, and Traefik's default certificate if it needs one."""
    hosts = inventory_of(context).hosts
    if not hosts:
        return ok("the app has no route", value=0, threshold=0, cluster="target")
    if not context.has_target:
        return _before_target(context, hosts)
    kinds = dict.fromkeys(host.served_by.partition("/")[0] for host in hosts if "/" in host.served_by)
    if unread := [kind for kind in kinds if readable(context, "target", kind) is None]:
        return unknown(f"`migrate` may not list {listed(unread)} on Talos", "apply the roles that `migrate roles` prints", cluster="target")
    missing = dict([*(problem for host in hosts for problem in _missing(context, host)), *_default_certificate(context, hosts)])
    values = {"value": len(missing), "threshold": 0, "cluster": "target"}
    if missing:
        return block("; ".join(missing), dict.fromkeys(missing.values()), **values)
    return ok("Talos has the controllers and Gateways of the app's routes", **values)


def _before_target(context: Context, hosts: tuple[Host, ...]) -> CheckResult:
    """A plan installs one ingress controller, with its usual class."""
    planned = inventory_of(context).platforms.get("target", {}).get("ingress", "ingress-nginx")
    usual = () if planned == "none" else ("", planned, f"IngressClass//{planned.removeprefix('ingress-')}")
    if others := list(dict.fromkeys(_named(host.served_by) for host in hosts if host.served_by not in usual)):
        fix = "install them on Talos before the app moves, for example with a task of the plan"
        return warn(f"the routes of the app need {listed(others)} on Talos", fix, value=len(others), threshold=0, cluster="target")
    return ok(f"the routes of the app need only {planned} on Talos", value=0, threshold=0, cluster="target")


def _missing(context: Context, host: Host) -> Iterator[tuple[str, str]]:
    """What Talos lacks for a host, with the remedy. What K3s lacks too is not needed."""
    source, target, route = route_servers(context, "source"), route_servers(context, "target"), ObjectKey(host.kind, host.namespace, host.ingress)
    name = f"{route.kind.partition('.')[0]} {route.namespace}/{route.name}"
    if "/" not in host.served_by:
        has_none = inventory_of(context).platforms.get("target", {}).get("ingress") == "none"
        if host.kind == "Ingress" and has_none and not readable(context, "target", "IngressClass"):
            yield f"Talos has no ingress controller for {name}", f"install one on Talos, {_LEAVE}"
        return
    server = ObjectKey.parse(host.served_by)
    if source.get(server) is None:
        return
    if target.get(server) is None:
        yield f"Talos has no {_named(host.served_by)} for {name}", f"create it on Talos, with a controller that serves it, {_LEAVE}"
    elif host.kind in GATEWAY_ROUTES and (manifest := source.get(route)) is not None:
        on_source, on_target = (
            {(listener.served_by, listener.uses_tls) for listener in servers.listeners(route, manifest, host.name) if listener.port}
            for servers in (source, target)
        )
        if (host.served_by, host.uses_tls) in on_source - on_target:
            yield f"{_named(host.served_by)} on Talos has no listener for {host.name} of {name}", "give it the listeners that it has on K3s"


def _default_certificate(context: Context, hosts: tuple[Host, ...]) -> Iterator[tuple[str, str]]:
    """The TLSStore `default` acts on all routes, so it is part of the platform."""
    needing = [host.name for host in hosts if host.https and host.kind not in GATEWAY_ROUTES and TRAEFIK in (host.served_by or _product(context))]
    if needing and (store := _default_store(context, "source")) and _default_store(context, "target") == "":
        yield f"K3s serves {listed(needing)} with the certificate of {store}, and Talos has none", "create it on Talos, with its Secret"


def _product(context: Context) -> str:
    return inventory_of(context).platforms.get("source", {}).get("ingress", "")


def _default_store(context: Context, side: str) -> str | None:
    """None: it cannot be read. The comparison of the answers shows a wrong certificate all the same."""
    lists = [readable(context, side, f"TLSStore.{group}") for group in TRAEFIK_GROUPS]
    stores = (store for stores in lists for store in stores or () if store["metadata"]["name"] == "default" and store.get("spec"))
    return next((f"TLSStore {value_at(store, 'metadata.namespace')}/default" for store in stores), None if None in lists else "")


def _named(served_by: str) -> str:
    if "/" not in served_by:
        return served_by or "an ingress controller"
    key = ObjectKey.parse(served_by)
    return f"Gateway {key.namespace}/{key.name}" if key.kind == GATEWAY else f"{key.kind} {key.name}"
