"""The settings of Cilium with which the Services of a home keep their addresses, if everything moves at once."""

from collections import Counter
from itertools import chain

from portkey_migrate.core.cluster.load_balancer_classes import private_class
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.planning.home import Home
from portkey_migrate.traffic.addresses import pools
from portkey_migrate.traffic.addresses.kept import moves_with_its_app

#: For talos/cilium.yaml (facts/cilium#addresses-of-the-nodes).
AT_NODES = """\
# As with ServiceLB on K3s, each Service of type LoadBalancer gets the IP addresses of the nodes. A CiliumL2AnnouncementPolicy that selects such a
# Service would let one node answer for the others.
nodeIPAM: { enabled: true }
defaultLBServiceIPAM: nodeipam
"""


def of_machines(home: Home) -> set[str]:
    """The addresses that machines have on both systems, while the clusters never run together."""
    return pools.addresses_of_machines(home.assignment) if home.all_at_once and home.converts_machines else set()


def _published(home: Home) -> dict[ObjectKey, list[str]]:
    """The addresses of Services in the network of a machine or in a pool. Cilium could not announce another one, such as that of a VPN."""
    networks = [pools.network_of(address) for address in of_machines(home)]

    def is_local(address: str) -> bool:
        found = pools.ipv4_network(address)
        return found is not None and (any(map(found.subnet_of, networks)) or pools.is_of_a_pool(address, home.assignment))

    services = [key for key in home.assignment.index.of_kind("Service") if networks and not private_class(home.assignment.objects[key])]
    return {key: local for key in services if (local := list(filter(is_local, published_addresses(home.assignment.objects[key]))))}


def serves_at_nodes(home: Home) -> bool:
    """Whether Talos needs no pool, because Services have only the addresses of the machines."""
    published = _published(home).values()
    return bool(published) and all(map(of_machines(home).issuperset, published))


def _moving(home: Home) -> set[ObjectKey]:
    return {key for key in _published(home) if moves_with_its_app(key, home.assignment, home.installed_apps)}


def reserved(home: Home) -> dict[ObjectKey, str]:
    """The Services that have one address alone, which no move of an app brings: those of the ingress and of other components."""
    published = _published(home)
    holders = Counter(chain.from_iterable(published.values()))
    free = {address for address, number in holders.items() if number == 1}.difference(of_machines(home), home.api_addresses)
    moving = _moving(home)
    return {key: addresses[0] for key, addresses in published.items() if key not in moving and len(addresses) == 1 and addresses[0] in free}


def kept(home: Home) -> set[str]:
    """The addresses at which Talos answers as K3s did."""
    published = _published(home)
    addresses = of_machines(home)
    if not serves_at_nodes(home):
        addresses = addresses.difference(*published.values())
    return addresses.union(reserved(home).values(), *(published[key] for key in _moving(home)))
