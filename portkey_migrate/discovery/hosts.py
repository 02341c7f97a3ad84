"""The host names of an app, with the routes and Services that lead to its Pods. A route that cannot be forwarded to Talos refuses its app."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from portkey_migrate import platforms
from portkey_migrate.cluster.context import Context
from portkey_migrate.cluster.workloads import is_off
from portkey_migrate.discovery.assignment import Assignment
from portkey_migrate.discovery.object_index import short_kind
from portkey_migrate.discovery.objects import ObjectKey
from portkey_migrate.discovery.refusal import refuse
from portkey_migrate.discovery.routes import ROUTE_KINDS, entrances
from portkey_migrate.discovery.workloads import Workload, selects
from portkey_migrate.model import App, Host
from portkey_migrate.platforms import routes
from portkey_migrate.platforms.routes import Route, Rule


def read_hosts(app: App, assignment: Assignment, workloads: Sequence[Workload], context: Context, ingress: platforms.Ingress) -> tuple[Host, ...]:
    """The hosts of all routes of an app."""
    assigned, hosts = assignment.apps[app.name], list[Host]()
    # An operator can create a route for the app. cert-manager also creates one, for a Pod of its own.
    created = [key for key in assigned.created if key.kind in ROUTE_KINDS and _leads_to(key, workloads, assignment)]
    order = {namespace: n for n, namespace in enumerate(assigned.namespaces)}
    routes_by_host = context.remembered("routes by host", lambda: _routes_by_host(assignment))
    for key in sorted([*assigned.routes, *created], key=lambda key: (order.get(key.namespace, len(order)), key)):
        _refuse_other_kind(app, key, ingress)
        route = routes.read(key.kind, assignment.objects[key])
        hosts += _hosts_of(app, route, workloads, assignment)
        for host in route.hosts:
            if other := next((other for other in routes_by_host.get(host, ()) if other != key), None):
                refuse(app, f"host {host} of {key.kind} {key.name} is also served by {short_kind(other)} {other.namespace}/{other.name}")
        if problem := ingress.problem(key.kind, assignment.objects[key], context):
            refuse(app, problem)
    return tuple(hosts)


def _routes_by_host(assignment: Assignment) -> dict[str, list[ObjectKey]]:
    """The routes of K3s, without those of `migrate` and those that the plan leaves behind."""
    found: dict[str, list[ObjectKey]] = {}
    for key in assignment.index.of_kind(*ROUTE_KINDS):
        if assignment.places[key].assignment != "left-behind":
            for host in {entrance.host for entrance in entrances(key, assignment.objects[key])}:
                found.setdefault(host, []).append(key)
    return found


def _leads_to(route: ObjectKey, workloads: Sequence[Workload], assignment: Assignment) -> bool:
    backends = {backend.service for entrance in entrances(route, assignment.objects[route]) for backend in entrance.backends}
    return any(selects(assignment.objects.get(key, {}), one) for key in backends for one in workloads if one.namespace == key.namespace)


def _refuse_other_kind(app: App, route: ObjectKey, ingress: platforms.Ingress) -> None:
    if route.kind not in ingress.kinds:
        why = f"`migrate` forwards only {' and '.join(ingress.kinds)} objects of {ingress.name}"
        why = why if ingress.kinds else "the plan names no ingress controller for K3s"
        fix = f"to move the app without this route: phases/apps.yaml: leave-behind: [{route}]"
        refuse(app, f"{short_kind(route)} {route.name} cannot be moved: {why}", fix)


def _hosts_of(app: App, route: Route, workloads: Sequence[Workload], assignment: Assignment) -> list[Host]:
    """The hosts of a route. They are switched together, so all must lead to this app, and in the same way."""
    if not route.rules or any(routes.ANY in rule.host for rule in route.rules):
        refuse(app, f"{route.kind} {route.name} serves {', '.join(route.hosts) or 'no host'}; only complete host names are supported")
    hosts = []
    for rule in route.rules:
        service, port, found = _backend(app, route, rule, assignment)
        selected = [workload for workload in workloads if workload.namespace == route.namespace and selects(found, workload)]
        if not selected:
            names = ", ".join(workload.name for workload in workloads)
            fix = f"to move the app without this route: phases/apps.yaml: leave-behind: [{ObjectKey(route.kind, route.namespace, route.name)}]"
            refuse(app, f"{route.kind} {route.name}: Service {service} selects no Pod of the app's members ({names})", fix)
        path = "" if all(is_off(workload.member) for workload in selected) else app.path_of(rule.host)
        hosts.append(Host(rule.host, path, route.namespace, route.name, service, port, rule.tls_secret, route.kind, route.https))
    if len({host.public_port for host in hosts}) > 1:
        refuse(app, f"{route.kind} {route.name} has a certificate for only some of its hosts", "give all of them one, or split it")
    return hosts


def _backend(app: App, route: Route, rule: Rule, assignment: Assignment) -> tuple[str, int, Mapping[str, Any]]:
    """The name and port of the Service of a host, and the Service."""
    if len(rule.backends) != 1 or not next(iter(rule.backends))[0]:
        refuse(app, f"{route.kind} {route.name} has {len(rule.backends)} backends for {rule.host}; only one Service is supported")
    ((name, port),) = rule.backends
    service = assignment.objects.get(ObjectKey("Service", route.namespace, name))
    if service is None:
        refuse(app, f"{route.kind} {route.name} uses Service {name}, which does not exist")
    ports = service["spec"].get("ports") or []
    number = next((int(offered["port"]) for offered in ports if port in (str(offered["port"]), offered.get("name"))), None)
    if number is None:
        refuse(app, f"{route.kind} {route.name}: Service {name} has no port {port}")
    return name, number, service
