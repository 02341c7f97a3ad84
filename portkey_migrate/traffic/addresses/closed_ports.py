"""The ports at the IP address of a node that Cilium keeps closed, such as 32400 of Plex (facts/cilium#the-range-of-node-ports)."""

from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.load_balancer_classes import private_class
from portkey_migrate.core.cluster.workloads import containers_of
from portkey_migrate.core.findings import report
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.network.cilium_on_talos import how_to_set, settings_on_talos
from portkey_migrate.systems import cilium
from portkey_migrate.traffic.addresses import pools

_ON_TALOS = ("app", "shared", "platform")


class PortOfNode(NamedTuple):
    """A port at which a Service or a workload answers on a node, and that is not a node port."""

    holder: ObjectKey
    number: int


def ports_of_nodes(assignment: Assignment, node_addresses: Collection[str], *, serves_at_nodes: bool) -> list[PortOfNode]:
    """`serves_at_nodes`: Services of type LoadBalancer get the addresses of the nodes on Talos."""
    found = []
    for key in arriving_services(assignment):
        service = assignment.objects[key]
        is_balanced = serves_at_nodes and value_at(service, "spec.type") == "LoadBalancer" and not private_class(service)
        if is_balanced or any(address in node_addresses for address in pools.external_ips(service)):
            found += [PortOfNode(key, port.port) for port in pools.ports_of(service, moves=False) if port.port != port.node_port]
    return [*found, *_host_ports(assignment)]


def arriving_services(assignment: Assignment) -> list[ObjectKey]:
    return [key for key in assignment.index.of_kind("Service") if assignment.places[key].assignment in _ON_TALOS]


def _host_ports(assignment: Assignment) -> Iterator[PortOfNode]:
    """A Pod with `hostNetwork` opens its ports itself. The Pods of ServiceLB have a `hostPort` for each port of a Service, and end with K3s."""
    for key in assignment.index.workloads:
        if assignment.places[key].assignment not in _ON_TALOS or assignment.platform.get(key) == "klipper-lb":
            continue
        for pods in assignment.pods_of(key):
            for container in () if pods.spec.get("hostNetwork") else containers_of(pods.spec):
                yield from (PortOfNode(key, port["hostPort"]) for port in container.get("ports") or () if port.get("hostPort"))


def value_that_opens(ports: Sequence[PortOfNode], assignment: Assignment) -> str:
    """The Helm value for a range without these ports, as a line of YAML.

    A node port outside the range does not answer at 127.0.0.1, so the range keeps as many of those in use as it can.
    """
    usual = cilium.USUAL_NODE_PORTS
    limits = sorted({usual.start - 1, usual.stop, *(port.number for port in ports if port.number in usual)})
    gaps = [range(below + 1, above) for below, above in pairwise(limits)]
    in_use: set[int] = set()
    for key in arriving_services(assignment):
        if value_at(assignment.objects[key], "spec.type") == "NodePort":
            in_use.update(port.node_port for port in pools.ports_of(assignment.objects[key], moves=False))
    # Cilium refuses a range of fewer than two ports.
    best = max(gaps, key=lambda gap: (len(gap) > 1, len(in_use.intersection(gap)), len(gap)))
    return f'nodePort: {{ range: "{best[0]},{best[-1]}" }}'


def closed_ports(context: Context, assignment: Assignment, subject_of: Callable[[ObjectKey], str]) -> Iterator[CheckResult]:
    """`subject_of` returns the subject for which the plan can accept the loss of a holder's ports, or "" to leave that holder out."""
    node_addresses = pools.addresses_of_machines(assignment, context.plan.k3s_machines)
    possible = ports_of_nodes(assignment, node_addresses, serves_at_nodes=True)
    if not any(port.number in cilium.USUAL_NODE_PORTS and subject_of(port.holder) for port in possible):
        return  # most moves need not list the ConfigMaps of Talos
    settings = settings_on_talos(context)
    ports = ports_of_nodes(assignment, node_addresses, serves_at_nodes=cilium.gives_node_addresses(settings))
    reserved = cilium.node_port_range(settings)
    closed = (port for port in dict.fromkeys(ports) if port.number in reserved and subject_of(port.holder))
    for subject, own in grouped((subject_of(port.holder), port) for port in closed).items():
        names = [f"{port.number} ({port.holder.kind} {port.holder.namespace}/{port.holder.name})" for port in own]
        what = f"Talos will not answer at port {listed(names)}, because Cilium reserves the ports {reserved[0]} to {reserved[-1]} for node ports"
        fix = how_to_set(context, value_that_opens(ports, assignment))
        yield report(context, "node-port-range", dict.fromkeys(str(port.number) for port in own), what, fix, subject=subject)
