"""Proposes addresses for Services on Talos."""

from __future__ import annotations

from collections.abc import Iterator
from ipaddress import IPv4Network

from portkey_migrate.apps.network.apps_ingress_address import published_addresses
from portkey_migrate.commands.inspection.contents import Contents
from portkey_migrate.commands.inspection.home import Home
from portkey_migrate.traffic.addresses.pools import LOAD_BALANCERS, Range, address_range, ranges_of

_SIZE = 10  # addresses of the range
_LAST = 250  # the last address of a network that is proposed


def free_range(home: Home) -> tuple[str, str] | None:
    """Addresses that K3s does not use, in the network of the machines, assuming that it has 256. None: there are none, or no network is known.

    What else is in the network cannot be known, so the plan asks.
    """
    machines = [first for machine in home.machines for first, _ in address_range([machine.address])]
    if not machines:
        return None
    used = [*((one, one) for one in machines), *_used(home.source)]
    network = IPv4Network(f"{machines[0]}/24", strict=False).network_address
    for last in range(_LAST, _SIZE, -_SIZE):
        start, stop = network + last - _SIZE + 1, network + last
        if not any(low <= stop and start <= high for low, high in used):
            return str(start), str(stop)
    return None


def gives_addresses(contents: Contents) -> bool:
    """Whether Services of the type LoadBalancer get an address."""
    return any(True for _ in _used(contents))


def _used(contents: Contents) -> Iterator[Range]:
    """The addresses of Services, and the ranges from which MetalLB and Cilium take them."""
    for service in contents.all("Service"):
        yield from address_range(published_addresses(service))
    for pool in contents.all(*(product.pool_kind for product in LOAD_BALANCERS)):
        yield from ranges_of(pool)
