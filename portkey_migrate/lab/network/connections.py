"""Where a TCP connection ends: at a Pod, directly or through a Service.

A Pod reaches the Pods of its own cluster. Those of the other cluster it reaches only through addresses of the home's network: of a Service of type
LoadBalancer, or a port of a node. A connection to a relay ends at a Pod of the other cluster.

Reproduces facts/kubernetes#connections-between-clusters, facts/kubernetes#endpoints and facts/simplifications#network.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from portkey_migrate.lab.app_facts import is_relay, part_of
from portkey_migrate.lab.controllers import Object, is_active, is_ready, items_at
from portkey_migrate.lab.controllers.endpoints import service_backends
from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.network.relays import OTHER, far_backends

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

_MAX_HOPS = 4
#: With ServiceLB, an ingress shares its address with its node and with other Services.
INGRESS_PORTS = (80, 443)


class Listener(NamedTuple):
    cluster: str
    pod: Object
    port: int  # of its container


def listens(world: Simulation, cluster: str, pod: Object, port: int) -> bool:
    """Whether a Pod accepts connections. It does so from the time it is ready until its process has ended (facts/kubernetes#terminating-pods)."""
    if not is_ready(pod) or not environment_of(world).runs_containers(cluster, pod["spec"].get("nodeName", "")):
        return False
    ports = [one.get("containerPort") for container in pod["spec"]["containers"] for one in container.get("ports", ())]
    return not ports or port in ports


def connect(world: Simulation, cluster: str, sender: str, address: str, port: int, hops: int = _MAX_HOPS) -> Listener | None:
    """The Pod that accepts a connection from a node of this cluster; None if nobody does. `sender`: the address of that node."""
    pod = next((one for one in world.store.objects[cluster]["Pod"].values() if one.get("status", {}).get("podIP") == address), None)
    if pod is not None:
        return listener_behind(world, cluster, pod, port, hops)
    if port in INGRESS_PORTS and any(address in one.addresses(world) for one in environment_of(world).ingresses.values()):
        return None  # an ingress expects HTTP and the name of a host
    for other in world.store.objects if hops > 0 else ():
        for service, service_port in _entrances(world, other, sender, address, port):
            metadata = service["metadata"]
            backends = service_backends(world, other, metadata["namespace"], metadata["name"], {"number": service_port})
            if (found := _balanced(world, other, _forwarding_node(world, other, address), backends, hops - 1)) is not None:
                return found
    return None


def listener_behind(world: Simulation, cluster: str, pod: Object, port: int, hops: int = _MAX_HOPS) -> Listener | None:
    """The Pod itself, or the one to which it relays. None if nobody accepts the connection, as in a circle of relays."""
    if not listens(world, cluster, pod, port):
        return None
    if not is_relay(pod):
        return Listener(cluster, pod, port)
    return _balanced(world, OTHER[cluster], "", far_backends(world, cluster, pod, port), hops - 1) if hops > 0 else None


def _forwarding_node(world: Simulation, cluster: str, address: str) -> str:
    """The address of the node that accepts connections at an address of its cluster, and forwards them as its own."""
    nodes = [one["address"] for node in world.store.objects[cluster]["Node"].values() for one in items_at(node, "status", "addresses")]
    return address if address in nodes else next(iter(nodes), address)


def _balanced(world: Simulation, cluster: str, sender: str, backends: Sequence[str], hops: int) -> Listener | None:
    """One of the Pods behind a Service. None if one of them does not answer: each connection gets another one, so some would fail."""
    found = [connect(world, cluster, sender, one.rpartition(":")[0], int(one.rpartition(":")[2]), hops) for one in backends]
    return found[0] if found and None not in found else None


def _entrances(world: Simulation, cluster: str, sender: str, address: str, port: int) -> Iterator[tuple[Object, int]]:
    """The Services that accept connections at an address of the home's network, each with its own port."""
    is_node = any(
        {"type": "InternalIP", "address": address} in node["status"]["addresses"] and environment_of(world).runs_containers(cluster, name)
        for (_, name), node in world.store.objects[cluster]["Node"].items()
    )
    for service in world.store.objects[cluster]["Service"].values():
        if not is_active(service):
            continue
        is_own = any(one["ip"] == address for one in items_at(service, "status", "loadBalancer", "ingress"))
        for one in service["spec"].get("ports", ()):
            if (is_own and one["port"] == port and _accepts(service, sender)) or (is_node and one.get("nodePort") == port):
                yield service, one["port"]


def call(world: Simulation, cluster: str, caller: Object, to: str) -> Listener | None:
    """The Pod that a Pod of this cluster reaches by the name of a Service: `SERVICE[.NAMESPACE[.svc.cluster.local]]:PORT`."""
    return _balanced(world, cluster, caller["status"].get("hostIP", ""), backends_of(world, cluster, caller, to), _MAX_HOPS)


def backends_of(world: Simulation, cluster: str, caller: Object, to: str) -> tuple[str, ...]:
    """The addresses with port to which a name leads in a Pod. A Service of type ExternalName leads to another name."""
    host, _, port = to.rpartition(":")
    service, _, rest = host.partition(".")
    out: list[str] = []
    for backend in service_backends(world, cluster, rest.partition(".")[0] or caller["metadata"]["namespace"], service, {"number": int(port)}):
        name, _, number = backend.rpartition(":")
        if name.endswith(".svc.cluster.local") and name != host:
            out += backends_of(world, cluster, caller, backend)
        else:
            out.append(backend if name.replace(".", "").isdigit() else f"{environment_of(world).dns.resolve(name)}:{number}")
    return tuple(out)


def needed_listeners(world: Simulation, cluster: str, pod: Object) -> tuple[Listener, ...] | None:
    """The Pods that this Pod needs for its own answers, such as a database; None if it cannot reach one of them."""
    found = [call(world, cluster, pod, one["to"]) for one in part_of(environment_of(world).facts, pod).get("calls", ()) if one.get("needed")]
    return tuple(one for one in found if one is not None) if None not in found else None


def _accepts(service: Object, sender: str) -> bool:
    ranges = service["spec"].get("loadBalancerSourceRanges")
    return not ranges or any(ipaddress.ip_address(sender) in ipaddress.ip_network(one, strict=False) for one in ranges)
