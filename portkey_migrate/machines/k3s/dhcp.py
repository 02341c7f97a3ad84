"""Finds the DHCP servers that a conversion stops. The ISO and a new card get their address from one (facts/k3s#dhcp-servers)."""

from collections.abc import Iterator, Sequence
from functools import partial
from itertools import chain, takewhile

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import has_to_move, name_of
from portkey_migrate.core.cluster.programs import running_programs
from portkey_migrate.core.cluster.workloads import owner_of
from portkey_migrate.core.findings import report
from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.assignment.pods import apps_of_pod
from portkey_migrate.inspection.network.dhcp_servers import serves_dhcp
from portkey_migrate.inspection.nodes.placement import place, places_of
from portkey_migrate.inspection.workloads.in_containers import live_entries
from portkey_migrate.machines.drain import may_wait
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.k3s.listeners import ANY_ADDRESS, Listener, has_pod, read_groups_with_udp_port, read_listeners

_PORT = 67
_REMEDY = "let your router serve DHCP meanwhile, with the same reservations, and turn it off here (docs/guides/convert-a-node.md#your-dhcp-server)"


def stopped_servers(context: Context, node: Node, address: str, hardware: Hardware) -> Iterator[CheckResult]:
    """A result for each DHCP server that would be down when this machine starts Talos."""
    listeners = [*_listeners(context, node, address, hardware)]
    groups = read_groups_with_udp_port(partial(hosts_of(context).output, f"{node.name}@{address}"), _PORT)
    pods = [pod for pod in context.list("source", "Pod") if _is_server(context, pod, listeners) or _listens_in_its_network(context, pod, groups)]
    is_evening = context.plan.moves_at_once
    for pod in pods if is_evening else _stopped_by_drain(context, node, pods):
        apps = apps_of_pod(context, "source", pod)
        what = f"{apps[0] if apps else name_of(pod)} serves DHCP, and stops with {'K3s' if is_evening else node.name}"
        workload = f"{pod['metadata']['namespace']}/{owner_of(pod)[1] or pod['metadata']['name']}"
        yield _result(context, node, what, f"app/{apps[0]}" if apps else f"node/{node.name}", workload)
    for listener in listeners:
        if not any(map(listener.belongs_to, pods)):
            yield _result(
                context, node, f"{listener.program} serves DHCP on {node.name}, and stops with its old system", f"node/{node.name}", listener.program
            )


def _result(context: Context, node: Node, what: str, subject: str, server: str) -> CheckResult:
    """Proxmox gives a VM its address, but the other devices of the network still depend on the server."""
    starting = context.plan.nodes.values() if context.plan.moves_at_once else [node]
    effect = "so devices get no IP address from it" if all(machine.vm for machine in starting) else "but Talos needs DHCP for its first start"
    return report(context, "dhcp", [server], f"{what}, {effect}", _REMEDY, subject=subject)


def _listeners(context: Context, node: Node, address: str, hardware: Hardware) -> Iterator[Listener]:
    """Without the servers of other networks, such as that on the bridge of libvirt."""
    link = hardware.link_with(address)
    for listener in read_listeners(partial(hosts_of(context).output, f"{node.name}@{address}")):
        is_in_the_network = listener.address in (*ANY_ADDRESS, address) and (link is None or listener.link in ("", link.name))
        if (listener.protocol, listener.port) == ("udp", _PORT) and listener.program and is_in_the_network:
            yield listener


def _is_server(context: Context, pod: Object, listeners: Sequence[Listener]) -> bool:
    if value_at(pod, "status.phase") in ("Succeeded", "Failed"):
        return False
    programs = running_programs(pod["spec"], live_entries(context, "source", pod["metadata"]["namespace"]))
    return any(listener.belongs_to(pod) for listener in listeners) or any(map(serves_dhcp, programs))


def _listens_in_its_network(context: Context, pod: Object, groups: str) -> bool:
    """Requests from the LAN reach such a Pod through a `hostPort`, a Service or a second network interface."""
    if pod["spec"].get("hostNetwork") or not has_pod(groups, pod):
        return False
    meta = ObjectMeta(pod)
    ports = [port.get("hostPort") for container in pod["spec"]["containers"] for port in container.get("ports") or ()]
    for service in context.list("source", "Service", meta.namespace):
        selector = service["spec"].get("selector") or {}
        ports += [port["port"] for port in service["spec"].get("ports") or ()] if selector and selector.items() <= meta.labels.items() else []
    return _PORT in ports or "k8s.v1.cni.cncf.io/networks" in meta.annotations


def _stopped_by_drain(context: Context, node: Node, servers: Sequence[Object]) -> list[Object]:
    """The servers of this machine, unless one goes on: on another machine of K3s, or on Talos."""
    if not servers or any(pod["spec"].get("nodeName") not in (None, node.name) for pod in servers):
        return []
    others = [other for other in places_of(context, "source") if other.node["metadata"]["name"] != node.name]
    for pod in servers:
        fits_elsewhere = has_to_move(pod) and not place([pod], others)
        moves_before = any(_moves_before(context.plan, app, node) for app in apps_of_pod(context, "source", pod))
        if fits_elsewhere or (moves_before and not may_wait(pod, node, context)):
            return []
    return [*servers]


def _moves_before(plan: Plan, app: str, node: Node) -> bool:
    rows = chain.from_iterable(phase.items for phase in plan.phases)
    earlier = takewhile(lambda item: item.subject != f"node/{node.name}", chain.from_iterable(rows))
    return any(item.subject == f"app/{app}" and item.to != "prepared" for item in earlier)
