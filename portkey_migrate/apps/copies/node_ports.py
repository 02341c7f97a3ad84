"""The node ports that a Service has on Talos: those of K3s, as far as they are free.

A copy is created with them, because a later change can meet that of a load balancer (facts/kubernetes#node-ports-after-a-conflict).
"""

import re
from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.errors import Blocked, SendRefused
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import Fields, Ref, value_at
from portkey_migrate.core.model.inventory import TCP
from portkey_migrate.inspection.nodes.talos_nodes import patch_lines

_DEFAULT_RANGE = range(30000, 32768)
_ANY_PORT = range(1, 65536)
_RANGE_FLAG = "service-node-port-range"
_OUTSIDE_THE_RANGE = re.compile(r"(\d+): provided port is not in the valid range\. The range of valid ports is (\d+)-(\d+)")


def node_ports_in_use(context: Context, side: str = "target") -> dict[int, str]:
    """The node ports of a cluster, each with `namespace/name` of its Service."""
    return {
        int(number): name_of(service)
        for service in context.list(side, "Service")
        for number in (*(port.get("nodePort") for port in value_at(service, "spec.ports") or []), value_at(service, "spec.healthCheckNodePort"))
        if number
    }


def node_port_for(service: Ref, port: Mapping[str, Any], context: Context) -> int:
    """The node port that this port of a Service has on K3s. 0: it has none, or another Service has that number on Talos."""
    own = f"{service.namespace}/{service.name}"
    number = _on_k3s(service, context).get(place_of(port), 0)
    return number if number and node_ports_in_use(context).get(number, own) == own else 0


def place_of(port: Mapping[str, Any]) -> tuple[str, int]:
    """The protocol and the number, which identify a port of a Service."""
    return port.get("protocol") or TCP, port["port"]


def _on_k3s(service: Ref, context: Context) -> dict[tuple[str, int], int]:
    """The node ports of a Service by `place_of`. A move has recorded them, and a task reads them."""
    if context.inventory is None:
        ports = value_at(_original(service, context), "spec.ports") or ()
        return {place_of(port): int(port.get("nodePort") or 0) for port in ports}
    own = (port for port in context.inventory.open_ports if (port.namespace, port.service) == (service.namespace, service.name))
    return {(port.protocol, port.port): port.node_port for port in own}


def _original(service: Ref, context: Context) -> Mapping[str, Any] | None:
    return context.get(Ref("source", "Service", service.namespace, service.name)).object


def require_free_node_ports(service: Ref, context: Context) -> None:
    """Raises `Blocked` if Talos has given away a number at which clients reach a Service. Those of a load balancer use its address."""
    if value_at(_original(service, context), "spec.type") != "NodePort":
        return
    own, in_use = f"{service.namespace}/{service.name}", node_ports_in_use(context)
    for number in _on_k3s(service, context).values():
        if in_use.get(number, own) != own:
            why = "give one of the two Services another `nodePort`, or take this one out of `copies`"
            raise Blocked(f"node port {number} of Service {own} belongs to {in_use[number]} on Talos", why=why)


def with_node_ports(service: Ref, content: Fields, context: Context) -> Fields:
    """The content of a copy with its node ports.

    A number that could make the creation fail is left to `KeepNodePorts`: one outside the default range, or one that two ports share.
    A task has no such step, so there Talos decides on the range of a Service of type NodePort.
    """
    if content.get("spec.type") not in ("NodePort", "LoadBalancer") or "spec.ports" not in content or not context.has_target:
        return content
    ports = []
    allowed = _ANY_PORT if context.inventory is None and content["spec.type"] == "NodePort" else _DEFAULT_RANGE
    first_users: dict[int, int] = {}  # node port → port
    for port in content["spec.ports"]:
        number = node_port_for(service, port, context)
        first_user = first_users.setdefault(number, port["port"])
        ports.append({**port, "nodePort": number} if number in allowed and first_user == port["port"] else port)
    return {**content, "spec.ports": ports}


def fix_for_node_port(refusal: SendRefused) -> str:
    """The remedy if Talos refuses a node port that was free when the change was made, or that is outside its range."""
    if wider := _wider_range(refusal):
        return f"add `{_RANGE_FLAG}: {wider}` to `cluster.apiServer.extraArgs` of each Talos control plane node, or the range of K3s if that is wider"
    if "port is already allocated" not in refusal.message:
        return ""
    return (
        "Kubernetes keeps a node port reserved if two updates of a Service conflict, and frees it within 10 minutes. Try again then. "
        "If another Service on Talos has taken the port, give that one another `nodePort`"
    )


def patch_for_node_port(refusal: SendRefused) -> list[Fix]:
    """The patch for Talos if a node port is outside its range. A dry run does not show that (facts/kubernetes#the-range-of-node-ports)."""
    if not (wider := _wider_range(refusal)):
        return []
    advice = "apply this patch to each Talos control plane node with `talosctl patch machineconfig`. If K3s has a wider range, use that one:"
    return [FileEdit(advice), *patch_lines({"cluster": {"apiServer": {"extraArgs": {_RANGE_FLAG: wider}}}})]


def _wider_range(refusal: SendRefused) -> str:
    """The range of Talos with the refused port in it; "" for any other refusal."""
    found = _OUTSIDE_THE_RANGE.search(refusal.message)
    return f"{min(found.groups(), key=int)}-{max(found.groups(), key=int)}" if found else ""
