"""The addresses and node ports of Services, the pools from which MetalLB and Cilium give addresses, and how a Service asks for one.

See facts/platform-components#one-address-on-two-clusters.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from ipaddress import IPv4Address, IPv4Network
from typing import Any, NamedTuple

from portkey_migrate.apps.platform.installed import applied_documents
from portkey_migrate.apps.workloads.members import Workload, selects
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.load_balancer_classes import private_class
from portkey_migrate.core.model import App, Fields, OpenPort, Plan, Task, value_at
from portkey_migrate.core.model.changes import ObjectKey, annotation_path
from portkey_migrate.core.model.inventory import TCP, UDP
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.network.route_addresses import published_addresses, readable
from portkey_migrate.inspection.nodes.k3s_servers import address_of
from portkey_migrate.inspection.objects.object_rules import digest_of
from portkey_migrate.inspection.platform.provided import task_for_pool

Range = tuple[IPv4Address, IPv4Address]
_FAR = 2**32  # more than the difference of any two addresses


class LoadBalancer(NamedTuple):
    """A product that gives Services addresses. Each tuple has the names of one annotation; the first one works in most versions."""

    name: str
    pool_kind: str
    requests: tuple[str, ...]  # asks for an address, as `spec.loadBalancerIP` does
    shares: tuple[str, ...]  # Services with the same value can have the same address
    names_pool: tuple[str, ...] = ()  # asks for any address of a pool
    advertisement_kinds: tuple[str, ...] = ()  # it announces only the pools that such an object selects


def _of_metallb(name: str) -> tuple[str, ...]:
    return f"metallb.universe.tf/{name}", f"metallb.io/{name}"


METALLB = LoadBalancer(
    "MetalLB",
    "IPAddressPool",
    _of_metallb("loadBalancerIPs"),
    _of_metallb("allow-shared-ip"),
    _of_metallb("address-pool"),
    ("L2Advertisement.metallb.io", "BGPAdvertisement.metallb.io"),
)
CILIUM = LoadBalancer(
    "Cilium",
    "CiliumLoadBalancerIPPool",
    ("lbipam.cilium.io/ips", "io.cilium/lb-ipam-ips"),
    ("lbipam.cilium.io/sharing-key", "io.cilium/lb-ipam-sharing-key"),
)
LOAD_BALANCERS = (METALLB, CILIUM)
REQUESTED_ADDRESS = "spec.loadBalancerIP"
#: The fields with which a Service asks any product for an address.
REQUESTS = (REQUESTED_ADDRESS, *(annotation_path(name) for product in LOAD_BALANCERS for name in product.requests))


class Pool(NamedTuple):
    product: LoadBalancer
    manifest: Object

    @property
    def name(self) -> str:
        return str(self.manifest["metadata"]["name"])

    def contains(self, address: str) -> bool:
        return any(first <= found <= last for found, _ in address_range([address]) for first, last in ranges_of(self.manifest))

    def is_reserved(self, service: ObjectKey, address: str) -> bool:
        """Whether the pool has only this address, and selects the Service by its name."""
        names = [value_at(self.manifest, r"spec.serviceSelector.matchLabels.io\.kubernetes\.service\.name")]
        for term in value_at(self.manifest, "spec.serviceSelector.matchExpressions") or ():
            if (term.get("key"), term.get("operator")) == ("io.kubernetes.service.name", "In"):
                names += term.get("values") or ()
        return service.name in names and list(ranges_of(self.manifest)) == list(address_range([address]))


def pools_of(context: Context, side: str) -> list[Pool]:
    """The pools of a cluster, as far as `migrate` may list them."""
    products = LOAD_BALANCERS if side in context.systems else ()
    return [Pool(product, pool) for product in products for pool in _objects(context, side, product.pool_kind) or ()]


def planned_pools(tasks: Iterable[Task], plan: Plan) -> list[Pool]:
    """The pools in the files beside the plan that these tasks apply to Talos."""
    products = {product.pool_kind: product for product in LOAD_BALANCERS}
    return [Pool(products[found["kind"]], found) for found in applied_documents(tasks, plan.home) if found.get("kind") in products]


def product_of(context: Context, side: str, address: str = "") -> LoadBalancer | None:
    """The product of the first pool of a cluster, or of the one that contains an address."""
    return next((pool.product for pool in pools_of(context, side) if not address or pool.contains(address)), None)


def unread_pool_kinds(context: Context, side: str) -> list[str]:
    """The kinds of pools that a cluster serves, and that the role of `migrate` may not list."""
    return [product.pool_kind for product in LOAD_BALANCERS if side in context.systems and _objects(context, side, product.pool_kind) is None]


def advertisements_of(context: Context) -> list[tuple[str, Object]]:
    """Those of Talos, each with its kind."""
    kinds = (product_of(context, "target") or CILIUM).advertisement_kinds
    return [(kind, found) for kind in kinds for found in _objects(context, "target", kind) or ()]


def advertisements_near(context: Context, address: str) -> list[tuple[str, Object]]:
    """Those of Talos. The first one announces the pool that is nearest to an address, and so names the cards of its network."""
    distances = {}
    for pool in (pool for pool in pools_of(context, "target") if pool.name != pool_name(address)):
        differences = [int(first) ^ int(wanted) for first, _ in ranges_of(pool.manifest) for wanted, _ in address_range([address])]
        distances[pool.name] = min(differences, default=_FAR).bit_length()

    def distance(advertisement: tuple[str, Object]) -> int:
        return min((distances.get(name, _FAR) for name in value_at(advertisement[1], "spec.ipAddressPools") or ()), default=_FAR)

    return sorted(advertisements_of(context), key=distance)


def _objects(context: Context, side: str, kind: str) -> Sequence[Object] | None:
    """Each question for a kind that is not served makes the client list all kinds again."""
    return context.remembered(f"readable {kind} of the {side}", lambda: readable(context, side, kind))


def pool_name(address: str) -> str:
    """The name of the pool that a move creates on Talos for one address, and of its advertisement."""
    return f"pm-address-{address.replace('.', '-')}"


def holders_of(context: Context, side: str, address: str) -> list[str]:
    """`namespace/name` of the Services that have an address."""
    return [name_of(service) for service in context.list(side, "Service") if address in published_addresses(service)]


def annotations_named(service: Object, names: Sequence[str]) -> dict[str, Any]:
    """Those of these annotations that a Service has, as field paths."""
    return {path: value for path in map(annotation_path, names) if (value := value_at(service, path))}


def request_for(address: str, service: Object, product: LoadBalancer) -> Fields:
    """The fields that ask a product for the address of this Service. MetalLB refuses a Service that asks in two ways."""
    return annotations_named(service, product.requests) or {REQUESTED_ADDRESS: address}


def ranges_of(pool: Object) -> Iterator[Range]:
    """The addresses of a pool of either product. Cilium named its blocks `cidrs` before 1.15."""
    for text in value_at(pool, "spec.addresses") or []:
        yield from address_range(str(text).split("-"))
    for block in (*(value_at(pool, "spec.blocks") or []), *(value_at(pool, "spec.cidrs") or [])):
        yield from address_range([str(block[key]) for key in ("cidr", "start", "stop") if block.get(key)])


def address_range(texts: Sequence[str]) -> Iterator[Range]:
    """From the first to the last address. A text is an address or a network. IPv6 does not count."""
    networks = [network for text in texts if (network := ipv4_network(text))]
    if networks:
        yield networks[0].network_address, networks[-1].broadcast_address


def network_of(address: str) -> IPv4Network:
    """A pool does not say how large its network is. Nearly all of a home have 256 addresses."""
    return IPv4Network(f"{address}/24", strict=False)


def ipv4_network(text: str) -> IPv4Network | None:
    try:
        return IPv4Network(text.strip(), strict=False)
    except ValueError:
        return None


# ---- where clients reach an app without a route ----


def external_ips(service: Object) -> list[str]:
    return list(value_at(service, "spec.externalIPs") or ())


def addresses_of_machines(assignment: Assignment, names: Collection[str] | None = None) -> set[str]:
    """The IPv4 addresses that the nodes of K3s keep with Talos. `names`: only of these nodes."""
    nodes = (assignment.objects[key] for key in assignment.index.of_kind("Node") if names is None or key.name in names)
    return set(filter(ipv4_network, map(address_of, nodes)))


def read_open_ports(app: App, assignment: Assignment, workloads: Sequence[Workload], context: Context) -> tuple[OpenPort, ...]:
    """Each port of each Service of type NodePort or LoadBalancer that the app has, or that an operator has created for its Pods.

    If everything moves at once, also those of a Service whose `externalIPs` are the addresses of machines.
    """
    assigned, objects = assignment.apps[app.name], assignment.objects
    created = [key for key in assigned.created if key.kind == "Service" and any(selects(objects[key], workload) for workload in workloads)]
    staying = set() if app.moves_alone else addresses_of_machines(assignment, context.plan.k3s_machines)
    external = {key: tuple(ip for ip in external_ips(objects[key]) if ip in staying) for key in (*assigned.of_kind("Service"), *created)}
    keys = [key for key in external if external[key] or value_at(objects[key], "spec.type") in ("NodePort", "LoadBalancer")]
    own = [key for key in keys if key in assigned.owned and not app.installed]
    moving = [key for key in own if can_move(key, own, assignment)]
    is_final = context.has_target and not task_for_pool(context.tasks_ahead)
    if moving and is_final and not pools_of(context, "target") and not unread_pool_kinds(context, "target"):
        moving = []
    ports: list[OpenPort] = []
    for key in keys:
        stays = key in own and key not in moving
        sharing_key = _key_if_shared(key, assignment) if stays else ""
        for port in ports_of(objects[key], moves=key in moving):
            is_forwarded = stays and app.moves_alone and _can_be_forwarded(port, objects[key], assignment)
            addresses = port.addresses or external[key]
            ports.append(replace(port, addresses=addresses, is_forwarded=is_forwarded, sharing_key=sharing_key, external_ips=external[key]))
    return tuple(ports)


def _can_be_forwarded(port: OpenPort, service: Object, assignment: Assignment) -> bool:
    """A port without a node port must not get one. A pool can take a shared address from a Service whose policy changes."""
    keeps_address = not port.is_local or not any(is_of_a_pool(address, assignment) for address in port.addresses)
    return port.protocol == UDP and bool(port.node_port and value_at(service, "spec.selector")) and keeps_address


def _key_if_shared(key: ObjectKey, assignment: Assignment) -> str:
    sharing_key = _sharing_key(assignment.objects[key])
    others = (other for other in assignment.index.of_kind("Service") if other != key and assignment.places[other].assignment == "app")
    return sharing_key if sharing_key and any(_sharing_key(assignment.objects[other]) == sharing_key for other in others) else ""


def _sharing_key(service: Object) -> str:
    """With the policy Local, both products let only Services of the same Pods share an address."""
    address = next(iter(published_addresses(service)), "")
    if address and value_at(service, "spec.externalTrafficPolicy") == "Local":
        return f"{address}-{digest_of([service['metadata']['namespace'], value_at(service, 'spec.selector')])}"
    return address


def is_of_a_pool(address: str, assignment: Assignment) -> bool:
    for product in LOAD_BALANCERS:
        if any(Pool(product, assignment.objects[key]).contains(address) for key in assignment.index.of_kind(product.pool_kind)):
            return True
    return False


def ports_of(service: Object, *, moves: bool) -> Iterator[OpenPort]:
    namespace, name = name_of(service).split("/")
    addresses, is_local = tuple(published_addresses(service)), value_at(service, "spec.externalTrafficPolicy") == "Local"
    for port in value_at(service, "spec.ports") or []:
        protocol, node_port = port.get("protocol") or TCP, int(port.get("nodePort") or 0)
        yield OpenPort(namespace, name, protocol, int(port["port"]), node_port, addresses, moves, is_local)


def can_move(key: ObjectKey, own: Sequence[ObjectKey], assignment: Assignment) -> bool:
    """Whether a Service has one address from a pool, which only Services among `own` have."""
    index, addresses = assignment.index, published_addresses(assignment.objects[key])
    if len(addresses) != 1 or private_class(assignment.objects[key]):
        return False
    of_nodes = {entry.get("address") for node in index.of_kind("Node") for entry in value_at(assignment.objects[node], "status.addresses") or []}
    if addresses[0] in of_nodes or not is_of_a_pool(addresses[0], assignment):
        return False
    holders = {other: held for other in index.of_kind("Service") if addresses[0] in (held := published_addresses(assignment.objects[other]))}
    return all(other in own and held == addresses for other, held in holders.items())
