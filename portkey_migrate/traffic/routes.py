"""The hosts, paths and ports at which routes of any kind lead users to an app, and the address that serves each on both clusters."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

from portkey_migrate.apps.assignment.assignment import Assignment
from portkey_migrate.apps.network.route_addresses import route_servers
from portkey_migrate.apps.network.routes import ANY_HOST, ROUTE_KINDS, Backend, RouteRule, protocol_of, rules_of, tls_of
from portkey_migrate.apps.platform import platforms
from portkey_migrate.apps.workloads.members import Workload, selects
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import is_off
from portkey_migrate.core.model import App, Host, value_at
from portkey_migrate.core.model.inventory import HTTP
from portkey_migrate.core.model.model_object_key import ObjectKey


def read_hosts(app: App, assignment: Assignment, workloads: Sequence[Workload], context: Context) -> tuple[Host, ...]:
    """One entry for each route, host, path and port. The rules of a shared route that lead to other apps are left out."""
    assigned = assignment.apps[app.name]
    order = {namespace: n for n, namespace in enumerate(assigned.namespaces)}
    # An operator can create a route for the app. cert-manager also creates one, for a Pod of its own.
    created = [key for key in assigned.created if key.kind in ROUTE_KINDS]
    hosts: dict[tuple[object, ...], tuple[Host, RouteRule]] = {}
    for key in sorted([*assigned.routes, *created], key=lambda key: (order.get(key.namespace, len(order)), key)):
        for rule in sorted(rules_of(key, assignment.objects), key=lambda rule: rule.is_conditional):
            served = [(backend, selected) for backend in rule.backends if (selected := _behind(backend, workloads, assignment))]
            if not served and key not in assigned.owned:
                continue
            backend, selected = served[0] if served else (None, [])
            is_asked = any(not is_off(workload.member) for workload in selected) or not rule.backends
            for host in _at_listeners(key, rule, assignment, context):
                place = (key, host.name, host.route_path, host.served_by, host.public_port, backend and backend.service)
                hosts.setdefault(place, (_with_service(host if is_asked else replace(host, path=""), backend, assignment), rule))
    return tuple(replace(host, path=_path_to_ask(app, host, rule, list(hosts.values()))) for host, rule in hosts.values())


def _behind(backend: Backend, workloads: Sequence[Workload], assignment: Assignment) -> list[Workload]:
    service = assignment.objects.get(backend.service)
    return [workload for workload in workloads if service is not None and workload.namespace == backend.namespace and selects(service, workload)]


def _at_listeners(key: ObjectKey, rule: RouteRule, assignment: Assignment, context: Context) -> Iterator[Host]:
    """The hosts of a rule, still without a Service."""
    source, target = route_servers(context, "source", partial(assignment.index.list, "source")), route_servers(context, "target")
    route, protocol = assignment.objects[key], protocol_of(key.kind)
    for listener in source.listeners(key, route, rule.host):
        served_by = "" if key.kind == "Ingress" and listener.served_by == _replaced_class(context) else listener.served_by
        secret = tls_of(key.kind, route, rule.host)[1]
        host = Host(
            name=listener.host,
            path=rule.example_path if protocol == HTTP and listener.port and (rule.backends or rule.host != ANY_HOST) else "",
            namespace=key.namespace,
            ingress=key.name,
            service="",
            port=0,
            tls_secret=secret,
            kind=key.kind,
            https=listener.uses_tls and not secret,
            route_path=rule.path,
            protocol=protocol,
            served_by=served_by,
            source_address=source.address(listener.served_by, route),
            target_address=target.address(served_by),
        )
        yield host if host.public_port == listener.port else replace(host, listener_port=listener.port)


def _replaced_class(context: Context) -> str:
    """The IngressClass of the controller that the plan names for K3s, if it names another one for Talos. Its Ingresses change their class."""
    source, target = (cluster.ingress.ingress_class for cluster in platforms.clusters_of(context.plan.platforms if context.plan is not None else {}))
    return f"IngressClass//{source}" if source and target and source != target else ""


def _with_service(host: Host, backend: Backend | None, assignment: Assignment) -> Host:
    """A route to a port that its Service lacks leads nowhere, so it is not asked."""
    if backend is None:
        return host
    ports = value_at(assignment.objects[backend.service], "spec.ports") or []
    number = next((int(port["port"]) for port in ports if backend.port in (str(port["port"]), port.get("name"))), 0)
    namespace = "" if backend.namespace == host.namespace else backend.namespace
    return replace(host, service=backend.name, port=number, service_namespace=namespace, path=host.path if number else "")


def _path_to_ask(app: App, host: Host, rule: RouteRule, hosts: Sequence[tuple[Host, RouteRule]]) -> str:
    """The path that the plan names, for the rule with the longest path that serves it. Each other rule is asked for its own path."""
    planned = app.path_of(host.name)
    if not planned or not host.path:
        return ""
    longest = max((len(other_rule.path) for other, other_rule in hosts if other.name == host.name and other_rule.serves(planned)), default=0)
    return planned if rule.serves(planned) and len(rule.path) == longest else host.path
