"""Checks that no route of K3s has users who would lose it when K3s ends or gives its address away."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import is_relay
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.leaving_behind import lines_to_leave
from portkey_migrate.core.model import Plan, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok, unknown
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object, ObjectMeta, has_prefix, read_cluster
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.routes import ANY_HOST, ROUTE_KINDS, rules_of
from portkey_migrate.traffic.earlier_releases.names import PROXY

_SHOWN = 8
_KINDS = (*ROUTE_KINDS, "EndpointSlice", "Pod")


class ServedPath(NamedTuple):
    """A host and a path that a cluster serves itself, and not through the other cluster."""

    name: str  # the host and the path; without a host, the name of the route takes its place
    route: ObjectKey
    service: ObjectKey
    has_pods: bool  # False: the Service leads to another computer


@check(scenario="app-left-on-k3s", reads=("source", "target"), sources="facts/k3s#the-last-server")
def k3s_serves_nothing(context: Context) -> CheckResult:
    """Every app has moved, and no K3s route sends users to a Pod there, unless it is left behind or the platform on Talos serves it too."""
    left = [f"app/{name}" for name in context.plan.apps if not context.migration.reached(f"app/{name}", "committed")]
    if left:
        return block(f"not moved yet: {listed(left, _SHOWN)}", Fix(to_copy="migrate status"), value=len(left), threshold=0, cluster="source")
    k3s = read_cluster(context, "source")
    if unread := _unread(k3s):
        return unknown(f"K3s does not list {unread}", "apply the roles that `migrate roles` prints", cluster="source")
    places = read_assignment(context).places
    served = [path for path in served_paths(k3s) if places[path.route].assignment != "left-behind"]
    # Talos has its own platform, and reaches other computers too. An app that still runs on K3s has users and data of its own.
    of_platform = {key for key, place in places.items() if place.assignment == "platform"}
    replaceable = [path for path in served if path.service in of_platform or not path.has_pods]
    talos = read_cluster(context, "target") if replaceable and context.has_target else ClusterObjects.from_manifests(())
    on_talos = {path.name for path in served_paths(talos)}
    if ending := [path for path in served if path not in replaceable or path.name not in on_talos]:
        doubt = f". Talos does not list {unread}" if (unread := _unread(talos)) else ""
        names = _names(ending)
        what = f"K3s still serves {listed(names, _SHOWN)}{doubt}"
        return block(what, _advice(context.plan, ending), value=len(names), threshold=0, cluster="source")
    if served:
        statement = f"Both clusters serve {listed(_names(served), _SHOWN)}. Each of these names has to point to Talos afterwards."
        return ok(
            "all apps have moved, and Talos serves the remaining routes too", value=0, threshold=0, cluster="source", for_the_question=statement
        )
    return ok("all apps have moved, and no route was found that K3s has to serve", value=0, threshold=0, cluster="source")


def served_paths(cluster: ClusterObjects) -> Iterator[ServedPath]:
    """What the routes of a cluster lead to its own endpoints."""
    for route in (key for key in cluster if key.kind in ROUTE_KINDS):
        for rule in rules_of(route, cluster):
            name = (route.name if rule.host == ANY_HOST else rule.host) + rule.path.rstrip("/")
            for service in (backend.service for backend in rule.backends if not has_prefix(backend.name, PROXY)):
                if endpoints := _own_endpoints(cluster, service):
                    yield ServedPath(name, route, service, has_pods=any("targetRef" in endpoint for endpoint in endpoints))


def _own_endpoints(cluster: ClusterObjects, service: ObjectKey) -> list[Object]:
    relays = {ObjectMeta(pod).name for pod in cluster.list("Pod", service.namespace) if is_relay(pod)}
    return [
        endpoint
        for endpoint_slice in cluster.list("EndpointSlice", service.namespace)
        if ObjectMeta(endpoint_slice).labels.get("kubernetes.io/service-name") == service.name
        for endpoint in endpoint_slice.get("endpoints") or ()
        if value_at(endpoint, "targetRef.name") not in relays
    ]


def _unread(cluster: ClusterObjects) -> str:
    return ", ".join(f"{kind} ({cluster.unread[kind]})" for kind in _KINDS if kind in cluster.unread)


def _names(paths: Sequence[ServedPath]) -> list[str]:
    return sorted({path.name for path in paths})


def _advice(plan: Plan, ending: Sequence[ServedPath]) -> list[str | Fix]:
    return [
        "add each app to phases/apps.yaml. For a part of the platform, create its route on Talos. To give them up, add to phases/migration.yaml:",
        *lines_to_leave(plan, {"objects": sorted({path.route for path in ending})}),
    ]
