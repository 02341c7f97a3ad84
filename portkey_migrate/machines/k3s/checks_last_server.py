"""Whether K3s can end: checked before its last server is converted."""

from __future__ import annotations

from collections.abc import Collection

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.cluster_relay_names import is_relay
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import PROXY, is_of_migrate
from portkey_migrate.core.model import Plan, Side, value_at
from portkey_migrate.core.model.results import FOR_THE_QUESTION, CheckResult, block, ok, unknown
from portkey_migrate.core.text import listed

_SHOWN = 8


@check(scenario="app-left-on-k3s", reads=("source",), sources="facts/k3s#the-last-server")
def k3s_serves_nothing(context: Context) -> CheckResult:
    """Every app of the plan has moved, and no Ingress of K3s leads users to a Pod there, unless the plan leaves it behind."""
    if context.plan is None:
        return unknown("the apps of the plan are not known here", cluster="source")
    left = [f"app/{name}" for name in context.plan.apps if not context.reached(f"app/{name}", "committed")]
    if left:
        return block(f"not moved yet: {listed(left, _SHOWN)}", "migrate status", value=len(left), threshold=0, cluster="source")
    given_up = {*context.plan.leave_behind.get("objects", ()), *(name for app in context.plan.apps.values() for name in app.objects_left_behind)}
    served = hosts_of(context, "source", given_up)
    if served:
        return block(
            f"K3s still serves {listed(served, _SHOWN)}", "add these apps to phases/apps.yaml, or delete their Ingress",
            value=len(served), threshold=0, cluster="source",
        )  # fmt: skip
    return ok("all apps have moved, and K3s serves no users", value=0, threshold=0, cluster="source")


@check(scenario="app-left-on-k3s", sources="facts/k3s#the-last-server")
def everything_has_moved(context: Context) -> CheckResult:
    """Every app and every machine of the plan has moved, so nothing needs the disks of K3s any more."""
    if context.plan is None:
        return unknown("the plan is not known here", cluster="source")
    wanted = {**dict.fromkeys((f"app/{name}" for name in context.plan.apps), "committed"), **_nodes(context.plan)}
    left = [subject for subject, state in wanted.items() if not context.reached(subject, state)]
    if left:
        return block(f"not moved yet: {listed(left, _SHOWN)}", "migrate status", value=len(left), threshold=0, cluster="source")
    folders = (folder for app in context.plan.apps.values() for folder in app.leave_behind)
    given_up = sorted({*folders, *(name for names in context.plan.leave_behind.values() for name in names)})
    named = f"They can have the only copy of what the plan leaves behind: {listed(given_up, _SHOWN)}."
    values = {"value": 0, "threshold": 0, "cluster": "source", **({FOR_THE_QUESTION: named} if given_up else {})}
    return ok("all apps and machines of the plan have moved", **values)


def _nodes(plan: Plan) -> dict[str, str]:
    return dict.fromkeys((f"node/{name}" for name in plan.nodes), "joined")


def hosts_of(context: Context, side: Side, without: Collection[str] = ()) -> list[str]:
    """The hosts that the ingress of a cluster leads to its own Pods, and not to the other cluster. `without`: `Ingress/namespace/name`."""
    served = set()
    for ingress in context.list(side, "Ingress"):
        namespace = ingress["metadata"]["namespace"]
        is_wanted = f"Ingress/{namespace}/{ingress['metadata']['name']}" not in without
        for rule in (value_at(ingress, "spec.rules") or ()) if is_wanted else ():
            services = {str(value_at(path, "backend.service.name")) for path in value_at(rule, "http.paths") or ()}
            services = {service for service in services if not is_of_migrate(service, PROXY)}
            if any(_has_endpoints(context, side, namespace, name) for name in services):
                served.add(str(rule.get("host") or ingress["metadata"]["name"]))
    return sorted(served)


def _has_endpoints(context: Context, side: Side, namespace: str, service: str) -> bool:
    slices = context.list(side, "EndpointSlice", namespace)
    own = [one for one in slices if value_at(one, r"metadata.labels.kubernetes\.io/service-name") == service]
    relays = {pod["metadata"]["name"] for pod in context.list(side, "Pod", namespace) if is_relay(pod)} if own else set()
    return any(value_at(endpoint, "targetRef.name") not in relays for one in own for endpoint in one.get("endpoints") or ())
