"""The Services that the move of an earlier release has opened for calls between the clusters."""

from __future__ import annotations

from portkey_migrate.checks import check
from portkey_migrate.checks.app import inventory_of
from portkey_migrate.cluster.context import Context
from portkey_migrate.cluster.names import calls_name
from portkey_migrate.model import Ref, value_at
from portkey_migrate.model.results import CheckResult, ok, warn
from portkey_migrate.text.quoting import listed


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
