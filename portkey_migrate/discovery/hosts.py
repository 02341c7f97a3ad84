"""The host names of an app, with the routes and Services that lead to its Pods."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate import platforms
from portkey_migrate.discovery.refusal import refuse
from portkey_migrate.discovery.workloads import Workload, selects
from portkey_migrate.model import App, Host
from portkey_migrate.platforms import routes
from portkey_migrate.platforms.routes import Route, Rule
from portkey_migrate.systems.context import Context
from portkey_migrate.systems.names import PROBE
from portkey_migrate.systems.workloads import is_off


def read_hosts(app: App, namespaces: Sequence[str], workloads: Sequence[Workload], context: Context, ingress: platforms.Ingress) -> tuple[Host, ...]:
    """The hosts of all Ingresses that lead to a member. Others in the namespace belong to something that does not move."""
    found = [
        (routes.read(kind, one), one)
        for kind in ingress.kinds or ("Ingress",)
        for one in context.list("source", kind)
        if one["metadata"]["name"] != PROBE
    ]
    hosts: list[Host] = []
    for route, one in sorted((pair for pair in found if pair[0].namespace in namespaces), key=lambda pair: namespaces.index(pair[0].namespace)):
        served = _hosts_of(app, route, workloads, context, [other for other, _ in found if other != route])
        if served and (problem := ingress.problem(route.kind, one, context)):
            refuse(app, problem)
        hosts += served
    return tuple(hosts)


def _hosts_of(app: App, route: Route, workloads: Sequence[Workload], context: Context, others: Sequence[Route]) -> list[Host]:
    """The hosts of a route; none if it leads to another app. They are switched together, so all must lead to this app, and in the same way."""
    if not route.rules or any(routes.ANY in rule.host for rule in route.rules):
        refuse(app, f"{route.kind} {route.name} serves {', '.join(route.hosts) or 'no host'}; only complete host names are supported")
    hosts, strange = [], []
    for rule in route.rules:
        service, port, found = _backend(app, route, rule, context)
        if not any(one.namespace == route.namespace and selects(found, one) for one in workloads):
            strange.append(service)
        answers = any(selects(found, one) and not is_off(one.member) for one in workloads if one.namespace == route.namespace)
        hosts.append(
            Host(
                rule.host,
                app.path_of(rule.host) if answers else "",
                route.namespace,
                route.name,
                service,
                port,
                rule.tls_secret,
                route.kind,
                route.https,
            )
        )
    if app.members and len(strange) == len(hosts):
        return []
    if strange:
        names = ", ".join(one.name for one in workloads)
        refuse(app, f"{route.kind} {route.name}: Service {strange[0]} selects no Pod of the app's members ({names})")
    for host in route.hosts:
        for other in others:
            if host in other.hosts:
                refuse(app, f"host {host} is also served by {other.kind} {other.namespace}/{other.name}")
    if len({host.public_port for host in hosts}) > 1:
        refuse(app, f"{route.kind} {route.name} has a certificate for only some of its hosts", "give all of them one, or split it")
    return hosts


def _backend(app: App, route: Route, rule: Rule, context: Context) -> tuple[str, int, Mapping[str, Any]]:
    """The name and port of the Service of a host, and the Service."""
    if len(rule.backends) != 1 or not next(iter(rule.backends))[0]:
        refuse(app, f"{route.kind} {route.name} has {len(rule.backends)} backends for {rule.host}; only one Service is supported")
    ((service, port),) = rule.backends
    there = next((one for one in context.list("source", "Service", route.namespace) if one["metadata"]["name"] == service), None)
    if there is None:
        refuse(app, f"{route.kind} {route.name} uses Service {service}, which does not exist")
    ports = there["spec"].get("ports") or []
    number = next((int(one["port"]) for one in ports if port in (str(one["port"]), one.get("name"))), None)
    if number is None:
        refuse(app, f"Service {service} has no port {port}")
    return service, number, there
