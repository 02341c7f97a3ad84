"""The checks that only these moves have. Neither the lab nor a real cluster can begin such a move, so their cases are plain tests."""

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Host, Ref, value_at
from portkey_migrate.core.model.results import CheckResult, Marks, not_yet, ok, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.traffic.earlier_releases.inventory import InventoryWithCalls
from portkey_migrate.traffic.earlier_releases.names import calls_name
from portkey_migrate.traffic.earlier_releases.probe_checks import of_all_hosts


@check(
    blocks=False,
    real_case="../traffic/earlier_releases/test_calls.py::test_node_port_of_an_opened_service_is_a_warning",
    sources="facts/kubernetes#connections-between-clusters",
)
def only_nodes_reach_called_services(context: Context) -> CheckResult:
    """No Service that was opened for calls between the clusters has a node port, which admits everybody."""
    inventory = InventoryWithCalls.of(inventory_of(context))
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


@check(
    real_case="../data/test_handover_checks.py::test_check_fails_on_its_fault",
    when="moving",
    reads=("source",),
    timeout=60.0,
    sources="facts/ingress-nginx#services-without-endpoints",
)
@of_all_hosts
def route_is_closed(context: Context, address: str, host: Host) -> CheckResult:
    """Users get 503 at the source's address, on each host, so they cannot write while the app changes clusters."""
    reply = context.fetch(address, host.name, host.path, port=host.public_port)
    values: Marks = {"value": reply.status, "threshold": 503, "cluster": "source"}
    if reply.status == 503:  # noqa: PLR2004 (an HTTP status)
        return ok(f"{host.name}{host.path} answers 503", **values)
    return not_yet(f"{host.name}{host.path} {reply.result}", waits_for="the source's ingress to load the closed route", **values)
