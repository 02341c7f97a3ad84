"""The node ports that a Service has on Talos: those of K3s, as far as they are free.

A copy is created with them, because a later change can meet that of a load balancer (facts/kubernetes#node-ports-after-a-conflict).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.errors import SendRefused
from portkey_migrate.core.model import Fields, Ref, value_at
from portkey_migrate.core.model.inventory import TCP

_DEFAULT_RANGE = range(30000, 32768)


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
    place = (service.namespace, service.name, port.get("protocol") or TCP, port["port"])
    for on_k3s in context.inventory.open_ports if context.inventory is not None else ():
        if on_k3s.node_port and (on_k3s.namespace, on_k3s.service, on_k3s.protocol, on_k3s.port) == place:
            return on_k3s.node_port if node_ports_in_use(context).get(on_k3s.node_port, own) == own else 0
    return 0


def with_node_ports(service: Ref, content: Fields, context: Context) -> Fields:
    """The content of a copy with its node ports.

    A number that could make the creation fail is left to `KeepNodePorts`: one outside the default range, or one that two ports share.
    """
    if content.get("spec.type") not in ("NodePort", "LoadBalancer") or "spec.ports" not in content or not context.has_target:
        return content
    ports = []
    first_users: dict[int, int] = {}  # node port → port
    for port in content["spec.ports"]:
        number = node_port_for(service, port, context)
        first_user = first_users.setdefault(number, port["port"])
        ports.append({**port, "nodePort": number} if number in _DEFAULT_RANGE and first_user == port["port"] else port)
    return {**content, "spec.ports": ports}


def fix_for_node_port(refusal: SendRefused) -> str:
    """The remedy if Talos refuses a node port that was free when the change was made."""
    if "port is already allocated" not in refusal.message:
        return ""
    return (
        "Kubernetes keeps a node port reserved if two changes of a Service meet, and frees it within 10 minutes. Try again then. "
        "If another Service on Talos has taken the port, give that one another `nodePort`"
    )
