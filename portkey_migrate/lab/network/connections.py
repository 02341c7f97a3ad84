"""Where a TCP connection ends: at a Pod, directly or through a Service.

A Pod reaches the Pods of its own cluster. Those of the other cluster it reaches only through addresses of the home's network: of a Service of type
LoadBalancer, or a port of a node. A connection to a relay ends at a Pod of the other cluster.

Reproduces facts/simplifications#relays, facts/kubernetes#connections-between-clusters, facts/kubernetes#endpoints and facts/simplifications#network.
"""

import base64
import ipaddress
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from portkey_migrate.lab.app_facts import RELAY, is_relay, part_of
from portkey_migrate.lab.controllers.controller import Controller, Key, is_active, is_ready, items_at, key_of
from portkey_migrate.lab.controllers.ingress import SERVICE, service_backends
from portkey_migrate.lab.objects.store import Object

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

# ---- relays ----
# The relays and entrances that `migrate` creates: when a relay is ready, and where it carries a connection.
# The lab does not run HAProxy. From the Secret that a Pod has mounted it reads the addresses of the other side and the authority.

#: The name of an entrance's namespace, Deployment and Service.
ENTRANCE = "pm-entrance"
OTHER = {"source": "target", "target": "source"}
_TO = "pm-to-"
_SERVER = re.compile(r"^\s*server \S+ (\S+):(\d+)", re.MULTILINE)


class RelaySettings(NamedTuple):
    servers: frozenset[tuple[str, int]]  # address and port
    authority: str


def _settings(world: Simulation, cluster: str, pod: Object) -> RelaySettings | None:
    """What a Pod has read at its start; None while its Secret is missing. A later change of the Secret has no effect."""
    loaded = world.environment.relay_settings
    uid = pod["metadata"]["uid"]
    if uid not in loaded:
        name = next(volume["secret"]["secretName"] for volume in pod["spec"]["volumes"] if "secret" in volume)
        secret = world.store.get(cluster, "Secret", pod["metadata"]["namespace"], name)
        if secret is None:
            return None
        servers = _SERVER.findall(base64.b64decode(secret["data"]["haproxy.cfg"]).decode())
        loaded[uid] = RelaySettings(frozenset((address, int(port)) for address, port in servers), secret["data"]["ca.crt"])
    return loaded[uid]


def reaches_entrance(world: Simulation, cluster: str, relay: Object) -> bool:
    """Whether a relay's Pod knows a port of a node of the other cluster that leads to an entrance with the same authority."""
    far, own, runs = OTHER[cluster], _settings(world, cluster, relay), world.environment.runs_containers
    service = world.store.get(far, "Service", ENTRANCE, ENTRANCE) if far in world.store.objects else None
    if own is None or service is None:
        return False
    port = service["spec"]["ports"][0]
    behind = {backend.rpartition(":")[0] for backend in service_backends(world, far, ENTRANCE, ENTRANCE, {"number": port["port"]})}
    running = (pod for pod in world.store.list(far, "Pod", ENTRANCE) if pod["status"].get("podIP") in behind and runs(far, pod["spec"]["nodeName"]))
    entrances = (pod for pod in running if (pod["status"]["hostIP"], port["nodePort"]) in own.servers or _has_detour(world, far, own))
    return any((theirs := _settings(world, far, pod)) is not None and theirs.authority == own.authority for pod in entrances)


def _has_detour(world: Simulation, far: str, own: RelaySettings) -> bool:
    return any(found["spec"].get("externalTrafficPolicy") == "Cluster" for to in own.servers for found, _ in _entrances(world, far, "", *to))


def far_backends(world: Simulation, cluster: str, relay: Object, port: int) -> tuple[str, ...]:
    """The addresses with port in the other cluster to which a connection to a relay's Pod is carried."""
    if not reaches_entrance(world, cluster, relay):
        return ()
    metadata = relay["metadata"]
    return service_backends(world, OTHER[cluster], metadata["namespace"], _TO + metadata["labels"][RELAY], {"number": port})


def _leads_to_relay(world: Simulation, cluster: str, namespace: str, name: str) -> bool:
    service = world.store.get(cluster, "Service", namespace, name) if cluster in world.store.objects else None
    relays = (pod for pod in world.store.list(cluster, "Pod", namespace) if is_relay(pod) and is_active(pod)) if service else ()
    return any(service and service["spec"]["selector"].items() <= pod["metadata"]["labels"].items() for pod in relays)


class RelayWatcher(Controller):
    """Probes the relays of the other cluster when the way into this one changes, and records each Service that lets connections circle."""

    name = "relay-watcher"
    kinds = frozenset({"EndpointSlice", "Node"})
    needs_api = False

    def affected_keys(self, world: Simulation, kind: str, obj: Object, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        metadata = obj["metadata"]
        if (kind == "Node" or metadata["namespace"] == ENTRANCE) and self.get(world, "Namespace", "", ENTRANCE) is not None:
            yield (), world.latency("relay-probe", self.cluster)
        service = metadata.get("labels", {}).get(SERVICE, "")
        if service.startswith(_TO) and all(_leads_to_relay(world, cluster, metadata["namespace"], service) for cluster in OTHER):
            world.environment.relay_circles.add(f"{metadata['namespace']}/{service}")

    def handle_key(self, world: Simulation, now: float, key: Key) -> None:
        near = OTHER[self.cluster]
        kubelets: Any = world.controllers.get(f"{near}/kubelet")
        for pod in world.store.list(near, "Pod") if kubelets is not None else ():
            if is_relay(pod) and pod["status"].get("phase") == "Running" and is_ready(pod) != reaches_entrance(world, near, pod):
                kubelets.enqueue(key_of(pod), now)
                world.wake(kubelets.name, now)


# ---- connections ----

_MAX_HOPS = 4
#: With ServiceLB, an ingress shares its address with its node and with other Services.
INGRESS_PORTS = (80, 443)


class Listener(NamedTuple):
    cluster: str
    pod: Object
    port: int  # of its container


def listens(world: Simulation, cluster: str, pod: Object, port: int) -> bool:
    """Whether a Pod accepts connections. It does so from the time it is ready until its process has ended (facts/kubernetes#terminating-pods)."""
    if not is_ready(pod) or not world.environment.runs_containers(cluster, pod["spec"].get("nodeName", "")):
        return False
    ports = [one.get("containerPort") for container in pod["spec"]["containers"] for one in container.get("ports", ())]
    return not ports or port in ports


def connect(world: Simulation, cluster: str, sender: str, address: str, port: int, hops: int = _MAX_HOPS) -> Listener | None:
    """The Pod that accepts a connection from a node of this cluster; None if nobody does. `sender`: the address of that node."""
    pod = next((one for one in world.store.objects[cluster]["Pod"].values() if one.get("status", {}).get("podIP") == address), None)
    if pod is not None:
        return listener_behind(world, cluster, pod, port, hops)
    if port in INGRESS_PORTS and any(address in one.addresses(world) for one in world.environment.ingresses.values()):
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
        {"type": "InternalIP", "address": address} in node["status"]["addresses"] and world.environment.runs_containers(cluster, name)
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
            out.append(backend if name.replace(".", "").isdigit() else f"{world.environment.dns.resolve(name)}:{number}")
    return tuple(out)


def needed_listeners(world: Simulation, cluster: str, pod: Object) -> tuple[Listener, ...] | None:
    """The Pods that this Pod needs for its own answers, such as a database; None if it cannot reach one of them."""
    found = [call(world, cluster, pod, one["to"]) for one in part_of(world.environment.facts, pod).get("calls", ()) if one.get("needed")]
    return tuple(one for one in found if one is not None) if None not in found else None


def _accepts(service: Object, sender: str) -> bool:
    ranges = service["spec"].get("loadBalancerSourceRanges")
    return not ranges or any(ipaddress.ip_address(sender) in ipaddress.ip_network(one, strict=False) for one in ranges)
