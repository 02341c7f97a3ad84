"""Workloads that call the app by the name of its Service, and stay on the source when it moves."""

from __future__ import annotations

from collections.abc import Iterable

from portkey_migrate.apps.calls import Service, find_calls
from portkey_migrate.checks import check
from portkey_migrate.checks.app import inventory_of
from portkey_migrate.cluster.context import Context
from portkey_migrate.cluster.names import calls_name
from portkey_migrate.cluster.workloads import is_selected
from portkey_migrate.model import Ref, value_at
from portkey_migrate.model.results import CheckResult, ok, warn
from portkey_migrate.text.quoting import listed


@check(
    blocks=False, scenario="called-by-service-name", reads=("source",),
    sources="facts/kubernetes#endpoints, facts/kubernetes#more-endpoints-for-a-service",
)  # fmt: skip
def callers_still_reach_the_app(context: Context) -> CheckResult:
    """Workloads of the source that name the app's Services are known, so that their calls can be led to the target."""
    inventory, found = inventory_of(context), context.remembered("calls", lambda: find_calls(context))
    own = {(member.kind, member.namespace, member.name) for member in inventory.members}
    led = {(service.namespace, service.name) for service in inventory.called}
    named = {service for namespace in inventory.namespaces for service in found.services_in.get(namespace, ())}

    def callers_of(services: Iterable[Service]) -> list[str]:
        callers = (caller for service in services for caller in found.by_service[service])
        return sorted({str(caller) for caller in callers if caller.runs and (caller.kind, caller.namespace, caller.name) not in own})

    calling = callers_of(named & led)
    # Another workload began to call them after the app was prepared.
    missed = callers_of(service for service in named - led if callers_of([service]) and leads_to_the_app(context, *service))
    values = {"value": len(missed), "threshold": 0, "callers": calling, "cluster": "source"}
    if missed:
        fix = f"prepare the app again: migrate rollback {context.subject.replace('/', ' ')} --to planned"
        return warn(f"these use a Service of the app, and cannot reach it after the move: {listed(missed)}", fix, **values)
    if found.unread:
        return warn(
            f"these kinds could not be searched for callers of the app: {', '.join(found.unread)}",
            "apply the roles that `migrate roles` prints",
            **values,
        )
    return ok(f"calls of {listed(calling)} are led to the target" if calling else "no other workload names a Service of the app", **values)


@check(
    blocks=False,
    real_case="test_access.py::test_only_the_other_cluster_reaches_a_called_service",
    sources="facts/kubernetes#connections-between-clusters",
)
def only_nodes_reach_called_services(context: Context) -> CheckResult:
    """No Service that was opened for calls between the clusters has a node port, which admits everybody."""
    inventory = inventory_of(context)
    opened = [("target", service) for service in inventory.called] + [("source", service) for service in inventory.calls]
    places = [
        f"{service.namespace}/{service.name} at port {port['nodePort']} of each {'Talos' if side == 'target' else 'K3s'} node"
        for side, service in opened
        for port in value_at(context.get(Ref(side, "Service", service.namespace, calls_name(service.name))).object, "spec.ports") or []
        if port.get("nodePort")
    ]
    if places:
        fix = "close these ports in the firewall of the nodes, except for the nodes of the other cluster"
        return warn(f"everybody in your network can reach {listed(places)}, past its ingress", fix, value=len(places), threshold=0, cluster="both")
    return ok("no node port is open for calls", value=0, threshold=0, cluster="both")


def leads_to_the_app(context: Context, namespace: str, service: str) -> bool:
    """Whether a Service on the source selects Pods of the app."""
    members = [member for member in inventory_of(context).members if member.namespace == namespace]
    found = context.get(Ref("source", "Service", namespace, service)).object if members else None
    return found is not None and any(is_selected(one.kind, context.get(one.ref("source")).object or {}, found) for one in members)
