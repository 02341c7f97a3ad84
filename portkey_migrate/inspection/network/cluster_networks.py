"""The Pod and Service networks of both clusters. They can be the same, so an address does not tell its cluster."""

from collections.abc import Mapping, Sequence
from ipaddress import IPv4Network
from itertools import islice
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.named_addresses import networks_in
from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.core.model.talos_settings import DEFAULT_NETWORKS
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.systems.talos.documents import documents_of

#: K3s and Talos give each node a part of the second size, from a network of the first.
USUAL_PREFIX, _PREFIX_OF_A_NODE = 16, 24
#: The API server and DNS have the same place in each network for Services.
FIXED_PLACES = {"default/kubernetes": 1, "kube-system/kube-dns": 10}
_KEYS_OF_TALOS = {"pods": "podSubnets", "services": "serviceSubnets"}


def networks_of_nodes(nodes: Sequence[Mapping[str, Any]]) -> list[IPv4Network]:
    """The part of the Pod network that each node has."""
    return networks_in(str([value_at(node, "spec.podCIDR") for node in nodes]))


def widened(part: IPv4Network) -> IPv4Network:
    """The usual network around a part."""
    return part.supernet(new_prefix=min(part.prefixlen, USUAL_PREFIX))


def pod_network(parts: Sequence[IPv4Network]) -> str:
    """The Pod network that these parts are of, so that a remedy also covers the nodes that join later."""
    return listed(sorted({str(widened(part)) for part in parts}))


def pods_of(context: Context, side: str) -> list[IPv4Network]:
    """The parts of the Pod network that the nodes of a cluster have, or will get. Empty: that is not known yet."""
    if side == "source":
        return networks_of_nodes(context.list(side, "Node"))
    parts = networks_of_nodes(context.list(side, "Node")) if _can_ask_talos(context) else []
    for network in _planned(context.plan, "pods"):
        parts += islice(network.subnets(new_prefix=max(network.prefixlen, _PREFIX_OF_A_NODE)), len(context.plan.nodes))
    return sorted(set(parts))


def service_network(services: Sequence[Mapping[str, Any]]) -> IPv4Network | None:
    """The API server has the first address. Only the newest clusters tell the size."""
    api = (found for found in services if (ObjectMeta(found).namespace, ObjectMeta(found).name) == ("default", "kubernetes"))
    first = networks_in(str(value_at(next(api, None), "spec.clusterIP")))
    if not first:
        return None
    of_talos = IPv4Network(DEFAULT_NETWORKS["services"])
    start = first[0].network_address - 1
    sizes = (IPv4Network((start, prefix), strict=False) for prefix in range(USUAL_PREFIX, first[0].max_prefixlen + 1))
    return of_talos if start == of_talos.network_address else next(network for network in sizes if network.network_address == start)


def services_of(context: Context, side: str) -> IPv4Network | None:
    """The Service network that a cluster has, or will get. None: that is not known yet."""
    planned = _planned(context.plan, "services") or networks_in(context.plan.target.facts.get("services", "")) if side == "target" else []
    if side == "target" and not _can_ask_talos(context):
        return next(iter(planned), None)
    found = service_network(context.list(side, "Service"))
    return next((network for network in planned if found is not None and network.network_address == found.network_address), found)


def _can_ask_talos(context: Context) -> bool:
    return context.can_ask_talos or (context.has_target and context.migration.reached(context.subject, "transferred"))


def _planned(plan: Plan, use: str) -> list[IPv4Network]:
    """`use`: `pods` or `services`."""
    control_planes = (machine for machine in plan.nodes.values() if machine.becomes == "controlplane")
    return sorted(set(networks_in(str([_subnets(machine, plan, use) for machine in control_planes]))))


def _subnets(machine: Node, plan: Plan, use: str) -> Sequence[str]:
    """A patch replaces the network of the plan, and the operator's own configuration does not get it (facts/talos#machine-configuration)."""
    of_plan = "" if machine.config else plan.target.facts.get(use)
    key = _KEYS_OF_TALOS[use]
    subnets = [of_plan or DEFAULT_NETWORKS[use]]
    for document in documents_of(machine, plan):
        subnets = value_at(document, f"cluster.network.{key}") or document.get(key) or subnets
    return subnets
