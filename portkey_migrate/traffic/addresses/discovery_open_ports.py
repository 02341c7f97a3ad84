"""The node ports and the addresses of load balancers at which clients reach an app without a route, and which of the addresses can move."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from portkey_migrate.apps.assignment.assignment import Assignment
from portkey_migrate.apps.network.apps_ingress_address import published_addresses
from portkey_migrate.apps.workloads.members import Workload, selects
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import App, OpenPort, value_at
from portkey_migrate.core.model.inventory import TCP
from portkey_migrate.core.model.model_object_key import ObjectKey
from portkey_migrate.traffic.addresses.pools import LOAD_BALANCERS, Pool, pools_of, unread_pool_kinds


def read_open_ports(app: App, assignment: Assignment, workloads: Sequence[Workload], context: Context) -> tuple[OpenPort, ...]:
    """Each port of each Service of type NodePort or LoadBalancer that the app has, or that an operator has created for its Pods."""
    assigned, objects = assignment.apps[app.name], assignment.objects
    created = [key for key in assigned.created if key.kind == "Service" and any(selects(objects[key], workload) for workload in workloads)]
    keys = [key for key in (*assigned.of_kind("Service"), *created) if value_at(objects[key], "spec.type") in ("NodePort", "LoadBalancer")]
    own = [key for key in keys if key in assigned.owned and not app.installed]
    moving = [key for key in own if can_move(key, own, assignment)]
    if moving and context.has_target and not pools_of(context, "target") and not unread_pool_kinds(context, "target"):
        moving = []
    return tuple(port for key in keys for port in _ports_of(key, assignment, moves=key in moving))


def _ports_of(key: ObjectKey, assignment: Assignment, *, moves: bool) -> Iterator[OpenPort]:
    service = assignment.objects[key]
    addresses, is_local = tuple(published_addresses(service)), value_at(service, "spec.externalTrafficPolicy") == "Local"
    for port in value_at(service, "spec.ports") or []:
        protocol, node_port = port.get("protocol") or TCP, int(port.get("nodePort") or 0)
        yield OpenPort(key.namespace, key.name, protocol, int(port["port"]), node_port, addresses, moves, is_local)


def can_move(key: ObjectKey, own: Sequence[ObjectKey], assignment: Assignment) -> bool:
    """Whether a Service has one address from a pool, which only Services among `own` have."""
    index, addresses = assignment.index, published_addresses(assignment.objects[key])
    if len(addresses) != 1:
        return False
    pools = (Pool(product, assignment.objects[pool]) for product in LOAD_BALANCERS for pool in index.of_kind(product.pool_kind))
    of_nodes = {entry.get("address") for node in index.of_kind("Node") for entry in value_at(assignment.objects[node], "status.addresses") or []}
    if addresses[0] in of_nodes or not any(pool.contains(addresses[0]) for pool in pools):
        return False
    holders = {other: held for other in index.of_kind("Service") if addresses[0] in (held := published_addresses(assignment.objects[other]))}
    return all(other in own and held == addresses for other, held in holders.items())
