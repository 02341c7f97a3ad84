"""The routes of an app: where they lead users, and whether Talos can serve them."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

from portkey_migrate.apps.gitops import platforms
from portkey_migrate.apps.platform.installed import applied_documents
from portkey_migrate.apps.workloads.members import Workload, selects
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import OWNERS, is_off
from portkey_migrate.core.findings import report
from portkey_migrate.core.model import App, Host, Task, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import HTTP
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, unknown, warn
from portkey_migrate.core.model.tasks import COPY_PLATFORM
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.deployers import INSTANCE
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.assignment.references import secret_made_by
from portkey_migrate.inspection.network.plugins import cilium_settings
from portkey_migrate.inspection.network.route_addresses import GATEWAY, GATEWAY_CLASS, TRAEFIK, is_served_by_cilium, readable, route_servers
from portkey_migrate.inspection.network.routes import (
    ANY_HOST,
    GATEWAY_ROUTES,
    ROUTE_KINDS,
    TRAEFIK_GROUPS,
    Backend,
    RouteRule,
    protocol_of,
    rules_of,
    tls_of,
)
from portkey_migrate.inspection.platform.planned_copy import copied_by_the_plan
from portkey_migrate.inspection.platform.product import chosen_name
from portkey_migrate.systems import cilium, helm

# ---- hosts ----


def read_hosts(app: App, assignment: Assignment, workloads: Sequence[Workload], context: Context) -> tuple[Host, ...]:
    """The hosts, paths and ports at which routes of any kind lead users to an app, and the address that serves each on both clusters.

    One entry for each route, host, path and port. The rules of a shared route that lead to other apps are left out.
    """
    assigned = assignment.apps[app.name]
    order = {namespace: n for n, namespace in enumerate(assigned.namespaces)}
    # An operator can create a route for the app. cert-manager also creates one, for a Pod of its own.
    created = [key for key in assigned.created if key.kind in ROUTE_KINDS]
    hosts: dict[tuple[object, ...], tuple[Host, RouteRule]] = {}
    for key in sorted([*assigned.routes, *created], key=lambda key: (order.get(key.namespace, len(order)), key)):
        for rule in sorted(rules_of(key, assignment.objects), key=lambda rule: rule.is_conditional):
            served = [(backend, selected) for backend in rule.backends if (selected := _behind(backend, workloads, assignment))]
            is_external = not served and any(backend.service in assignment.external.keys for backend in rule.backends)
            if not served and not is_external and key not in assigned.owned:
                continue
            backend, selected = served[0] if served else (None, [])
            is_asked = any(not is_off(workload.member) for workload in selected) or not rule.backends or is_external
            for host in _at_listeners(key, rule, assignment, context):
                place = (key, host.name, host.route_path, host.served_by, host.public_port, backend and backend.service)
                asked = replace(host, path=host.path if is_asked else "", is_external=is_external)
                hosts.setdefault(place, (_with_service(asked, backend, assignment), rule))
    return tuple(_with_path(host, _path_to_ask(app, host, rule, list(hosts.values()))) for host, rule in hosts.values())


def _with_path(host: Host, path: str) -> Host:
    """A path for probes can answer although the app's pages do not, so the route's own path is asked too."""
    return replace(host, path=path, own_path=host.path if path and path.partition("?")[0] != host.path else "")


def _behind(backend: Backend, workloads: Sequence[Workload], assignment: Assignment) -> list[Workload]:
    service = assignment.objects.get(backend.service)
    return [workload for workload in workloads if service is not None and workload.namespace == backend.namespace and selects(service, workload)]


def _tls_secret_name(key: ObjectKey, rule: RouteRule, assignment: Assignment, context: Context) -> str:
    """The name of a route's TLS Secret.

    It is empty if the route names none, or if K3s lacks the Secret and no controller will create it. Clients then get the default certificate.
    """
    objects = assignment.objects
    secret = ObjectKey("Secret", key.namespace, tls_of(key.kind, objects[key], rule.host)[1])
    if not secret.name or secret in objects:
        return secret.name
    is_awaited = any(secret_made_by(maker, objects[maker]) == secret for maker in objects if maker.namespace == key.namespace)
    return secret.name if is_awaited or context.exists(secret.ref("source")) else ""


def _at_listeners(key: ObjectKey, rule: RouteRule, assignment: Assignment, context: Context) -> Iterator[Host]:
    """The hosts of a rule, still without a Service."""
    source, target = route_servers(context, "source", partial(assignment.index.list, "source")), route_servers(context, "target")
    route, protocol = assignment.objects[key], protocol_of(key.kind)
    secret = _tls_secret_name(key, rule, assignment, context)
    for listener in source.listeners(key, route, rule.host):
        served_by = "" if key.kind == "Ingress" and listener.served_by == _replaced_class(context) else listener.served_by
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
    source, target = (cluster.ingress.ingress_class for cluster in platforms.clusters_of(context.plan.platforms))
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


# ---- checks ----

_CLASS_OF_CILIUM = ObjectKey("IngressClass", "", "cilium")
_LEAVE = "or add the route to the app's `leave-behind` in phases/apps.yaml"


@check(
    real_case="test_addresses.py::test_preflight_names_what_keeps_an_app_from_its_users",
    needs_target=False,
    sources="facts/traefik#the-default-certificate",
    settled_by=("time",),
)
def routes_are_served(context: Context) -> CheckResult:
    """Talos has each IngressClass, Gateway and listener that a route of the app names, and Traefik's default certificate if it needs one."""
    hosts = inventory_of(context).hosts
    if not hosts:
        return ok("the app has no route", value=0, threshold=0, cluster="target")
    planned = chosen_name(inventory_of(context).platforms, "target", "ingress")
    if not context.has_target or any(_brings_controller(task, planned) for task in context.tasks_ahead):
        return _before_controller(context, planned, hosts)
    kinds = dict.fromkeys(host.served_by.partition("/")[0] for host in hosts if "/" in host.served_by)
    if unread := [kind for kind in kinds if readable(context, "target", kind) is None]:
        return unknown(f"`migrate` may not list {listed(unread)} on Talos", "apply the roles that `migrate roles` prints", cluster="target")
    missing = dict([*(problem for host in hosts for problem in _missing(context, host)), *_default_certificate(context, hosts)])
    values: Marks = {"value": len(missing), "threshold": 0, "cluster": "target"}
    if missing:
        return block("; ".join(missing), dict.fromkeys(missing.values()), **values)
    return ok("Talos has the controllers and Gateways of the app's routes", **values)


def _brings_controller(task: Task, planned: str) -> bool:
    copies = map(ObjectKey.parse, task.copies if task.method == COPY_PLATFORM else ())
    return task.name == f"install-{planned}" or any(key.kind == "IngressClass" or (key.kind in OWNERS and planned in key.name) for key in copies)


def _before_controller(context: Context, planned: str, hosts: tuple[Host, ...]) -> CheckResult:
    """Counts on the usual class of the planned controller, and on the classes and Gateways that tasks bring."""
    usual = () if planned == "none" else ("", planned, f"IngressClass//{planned.removeprefix('ingress-')}")
    brought = {*usual, *_brought_by_tasks(context)}
    without_cilium = {host.served_by for host in hosts if _lacks_cilium(context, host.served_by)}
    needed = dict.fromkeys(host.served_by for host in hosts if host.served_by not in brought - without_cilium)
    # With both clusters running, this check sees Talos itself before the app moves.
    if context.plan.moves_at_once and (lost := [server for server in needed if server in without_cilium or _cannot_arrive(context, server)]):
        what = f"the routes of the app need {listed([*map(_named, lost)])}, which the plan does not give to Talos"
        tasks = listed([f"install-{ObjectKey.parse(server).name}" for server in lost])
        fix = f"install that with a task of the plan, named {tasks}, before the apps start on Talos"
        if str(_CLASS_OF_CILIUM) in lost:
            fix = "add the values of `ingressController` that Cilium has on K3s to talos/cilium.yaml"
        if without_cilium:
            fix = "write a plan into another directory with `migrate init`, and take its `gatewayAPI` in talos/cilium.yaml and its tasks for Gateways"
        routes = (host.ingress for host in hosts if host.served_by in lost)
        return report(context, "routes", routes, what, fix, value=len(lost), threshold=0, cluster="target")
    if others := [*map(_named, needed)]:
        fix = "install them on Talos before the app moves, for example with a task of the plan"
        return warn(f"the routes of the app need {listed(others)} on Talos", fix, value=len(others), threshold=0, cluster="target")
    return ok("the plan gives Talos what the routes of the app need", value=0, threshold=0, cluster="target")


def _lacks_cilium(context: Context, served_by: str) -> bool:
    """Whether Cilium serves a Gateway on K3s, and the Cilium of the plan would ignore its copy."""
    if not served_by.startswith(GATEWAY) or not cilium.lacks_gateway_api(context.plan):
        return False
    return is_served_by_cilium(ObjectKey.parse(served_by), read_assignment(context, context.app).objects)


def _cannot_arrive(context: Context, served_by: str) -> bool:
    """Whether K3s has an IngressClass or a Gateway that no app has, and no task mentions it or what deploys it.

    What a task installs is not known before it has run, so one that mentions the name may bring it.
    """
    if "/" not in served_by:
        return False
    server = ObjectKey.parse(served_by)
    assignment = read_assignment(context, context.app)
    if server not in assignment.objects or assignment.places[server].apps:
        return False
    origins = (server, assignment.index.top(server), assignment.deployers.release_of(server), assignment.deployers.source_of(server))
    if server == _CLASS_OF_CILIUM:
        return not value_at(cilium.planned_values(context.plan), "ingressController.enabled")
    mentioned = " ".join(map(_mentioned_by, context.plan.tasks.values()))
    return not any(re.search(rf"\b{re.escape(origin.name)}\b", mentioned) for origin in origins if origin is not None)


def _mentioned_by(task: Task) -> str:
    """A task with `copies` brings only those, and the charts of Cilium and Flux have no Gateway."""
    charts = {installation.repository_and_chart[1] for installation in helm.installations(task.commands.run)}
    return "" if task.copies or task.method == COPY_PLATFORM or charts & {cilium.RELEASE, "flux2"} else f"{task.name} {task.commands.run}"


def _brought_by_tasks(context: Context) -> Iterator[str]:
    """A release with the values of K3s creates the IngressClass that it has there, unless the task names another one."""
    tasks = list(context.plan.tasks.values())
    yield from map(str, copied_by_the_plan(context) - {_CLASS_OF_CILIUM})  # only its values make Cilium serve that class
    for document in applied_documents(tasks, context.plan.home):
        if document.get("kind") == "Gateway":
            yield f"{GATEWAY}/{value_at(document, 'metadata.namespace')}/{value_at(document, 'metadata.name')}"
    for installation in (found for task in tasks for found in helm.installations(task.commands.run)):
        if name := installation.overrides.get("controller.ingressClassResource.name"):
            yield f"IngressClass//{name}"
        elif installation.origin:
            for found in readable(context, "source", "IngressClass") or ():
                if installation.release == (ObjectMeta(found).annotations.get("meta.helm.sh/release-name") or ObjectMeta(found).labels.get(INSTANCE)):
                    yield f"IngressClass//{ObjectMeta(found).name}"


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
    elif _is_ignored_by_talos(context, server):
        what = f"Cilium serves {_named(host.served_by)} on K3s, and Talos has no Cilium that serves Gateways"
        yield what, f"give Talos a Cilium with the value `gatewayAPI.enabled: true`, or give that Gateway another `gatewayClassName` there, {_LEAVE}"
    elif host.kind in GATEWAY_ROUTES and (manifest := source.get(route)) is not None:
        on_source, on_target = (
            {(listener.served_by, listener.uses_tls) for listener in servers.listeners(route, manifest, host.name) if listener.port}
            for servers in (source, target)
        )
        if (host.served_by, host.uses_tls) in on_source - on_target:
            yield f"{_named(host.served_by)} on Talos has no listener for {host.name} of {name}", "give it the listeners that it has on K3s"


def _is_ignored_by_talos(context: Context, server: ObjectKey) -> bool:
    """Whether a Gateway on Talos has the class of Cilium, which does not serve it there."""
    on_talos = route_servers(context, "target")
    gateway = on_talos.get(server) if server.kind == GATEWAY else None
    its_class = ObjectKey(GATEWAY_CLASS, "", str(value_at(gateway, "spec.gatewayClassName")))
    if gateway is None or not is_served_by_cilium(its_class, {its_class: on_talos.get(its_class) or {}}):
        return False
    return cilium_settings(context, "target").get(cilium.SERVES_GATEWAYS) != "true"


def _default_certificate(context: Context, hosts: tuple[Host, ...]) -> Iterator[tuple[str, str]]:
    """The TLSStore `default` acts on all routes, so it is part of the platform."""
    planned = inventory_of(context).platforms.get("source", {}).get("ingress", "")
    needing = [host.name for host in hosts if host.https and host.kind not in GATEWAY_ROUTES and TRAEFIK in (host.served_by or planned)]
    if needing and (store := _default_store(context, "source")) and _default_store(context, "target") == "":
        yield f"K3s serves {listed(needing)} with the certificate of {store}, and Talos has none", "create it on Talos, with its Secret"


def _default_store(context: Context, side: str) -> str | None:
    """None: it cannot be read. The comparison of the answers shows a wrong certificate all the same."""
    lists = [readable(context, side, f"TLSStore.{group}") for group in TRAEFIK_GROUPS]
    stores = (store for stores in lists for store in stores or () if ObjectMeta(store).name == "default" and store.get("spec"))
    return next((f"TLSStore {value_at(store, 'metadata.namespace')}/default" for store in stores), None if None in lists else "")


def _named(served_by: str) -> str:
    if "/" not in served_by:
        return served_by or "an ingress controller"
    key = ObjectKey.parse(served_by)
    return f"Gateway {key.namespace}/{key.name}" if key.kind == GATEWAY else f"{key.kind} {key.name}"
