"""Keeps a tunnel from a Talos that lacks routes. Its origin is the ingress controller of its own cluster, which has no route of a `planned` app."""

from typing import cast

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import Fix, arguments
from portkey_migrate.core.model import App, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.known_products import ROWS
from portkey_migrate.core.model.results import CheckResult, ok, skip, worst_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.platform.provided import items_before_move
from portkey_migrate.inspection.workloads.single_programs import is_tunnel

_CONTROLLERS = frozenset(product.name for product in ROWS if product.serves_routes)
_CASE = "test_own_cluster.py::test_no_user_behind_a_tunnel_gets_404"
_SOURCES = "facts/kubernetes#connections-between-clusters"


def way_to_the_ingress(app: AssignedApp, assignment: Assignment) -> str | None:
    """How an app sends requests to the ingress controller, as a sentence.

    A tunnel whose own settings name only other Services does not. Nor does a sidecar without settings, which serves its Pod.
    """
    for workload in app.workloads:
        programs = [program for program in assignment.programs_of(workload) if program.keeps_running]
        tunnels = [*filter(is_tunnel, programs)]
        called = assignment.calls_of(workload)
        if ingress := next((service for service in sorted(called) if _is_of_a_controller(service, assignment)), None):
            return f"{app.name} sends requests to {ingress.namespace}/{ingress.name}"
        if tunnels and len(tunnels) == len(programs) and not called:
            return f"the tunnel {app.name} may send its users to the ingress controller"
    return None


def _is_of_a_controller(service: ObjectKey, assignment: Assignment) -> bool:
    """One for its dashboard or its metrics has other ports."""
    ports = {port["port"] for port in value_at(assignment.objects[service], "spec.ports") or ()}
    controllers = (key for key, product in assignment.platform.items() if product in _CONTROLLERS)
    return bool(ports & {80, 443}) and any(service in assignment.companions_of(key) for key in controllers)


@check(real_case=_CASE, reads=("source",), sources=_SOURCES)
def tunnel_reaches_all_routes(context: Context) -> CheckResult:
    """If the app sends requests to the ingress controller, as a tunnel does, each app with a route is at least `prepared`."""
    app = cast("App", context.app)
    assignment = read_assignment(context, app)
    way = way_to_the_ingress(assignment.apps[app.name], assignment) if app.moves_alone else None
    if way is None:
        return skip("the app needs no route of another app", cluster="source")
    # Until the tunnel is prepared, the check counts on what the plan does before its move.
    items = () if context.migration.reached(context.subject, "prepared") else items_before_move(context.plan, context.subject)
    earlier = {item.subject for item in items}
    others = (f"app/{name}" for name, other in assignment.apps.items() if other.routes and name != app.name)
    planned = [subject for subject in others if subject not in earlier and not context.migration.reached(subject, "prepared")]
    if not planned:
        return ok("Talos has the routes of all apps", cluster="source")
    names = [subject.removeprefix("app/") for subject in planned]
    fix = [Fix("prepare these first, or move this app last:"), *(Fix(to_copy=f"migrate advance {arguments(one)} --to prepared") for one in planned)]
    what = f"{way}. The ingress controller on Talos answers 404 for {listed(names)}, whose routes are only on K3s"
    return report(context, "tunnel-origins", names, what, fix, cluster="source")


@check(real_case=_CASE, reads=("source",), sources=_SOURCES)
def no_tunnel_needs_the_app(context: Context) -> CheckResult:
    """Before a rollback removes the routes of an app from Talos: no tunnel runs there that sends users to the ingress controller."""
    name = context.subject.removeprefix("app/")
    moved = [other for other in context.plan.apps if other != name and context.migration.reached(f"app/{other}", "started")]
    if not moved or context.inventory is None or not context.inventory.hosts or not context.inventory.moves_alone:
        return skip("no tunnel on Talos can need a route of the app", cluster="source")
    assignment = read_assignment(context, context.app)
    results = []
    for tunnel in moved:
        if (way := way_to_the_ingress(assignment.apps[tunnel], assignment)) is not None:
            what = f"{way} of Talos, which would answer 404 for {name}"
            fix = Fix(f"leave {name} `prepared`, or roll back {tunnel} first", f"migrate rollback {arguments(f'app/{tunnel}')}")
            results.append(report(context, "tunnel-origins", [name], what, fix, subject=f"app/{tunnel}", cluster="source"))
    return worst_of(results, ok("no tunnel on Talos needs a route of the app", cluster="source"))
