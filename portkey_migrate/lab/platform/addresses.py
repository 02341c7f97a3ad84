"""Other sources of addresses for Services of type LoadBalancer: K3s' ServiceLB, and MetalLB.

Reproduces facts/k3s#addresses-of-services, facts/platform-components#metallb and facts/simplifications#platform-components.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from portkey_migrate.lab.controllers import Controller, Key, Object, items_at
from portkey_migrate.lab.controllers.volumes import node_ip
from portkey_migrate.lab.platform.controllers import ServiceAddresses

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation


class ServiceLB(Controller):
    """A Service gets the addresses of all nodes on which its ports are free. The older Service keeps a port."""

    name = "k3s-servicelb"
    kinds = frozenset({"Service", "Node"})

    def affected_keys(self, world: Simulation, kind: str, old: Object | None, new: Object | None) -> Iterable[tuple[Key, float]]:
        del kind, old, new
        yield ("services",), world.rng(f"{self.cluster}/servicelb").uniform(0.5, 3.0)

    def handle_key(self, world: Simulation, now: float, key: Key) -> float | None:
        del now, key
        nodes = [node_ip(world, self.cluster, one["metadata"]["name"]) for one in self.list(world, "Node")]
        taken: set[tuple[str, int]] = set()  # address and port
        services = [one for one in self.list(world, "Service") if one["spec"].get("type") == "LoadBalancer"]
        for service in sorted(services, key=lambda one: (one["metadata"]["creationTimestamp"], one["metadata"]["uid"])):
            ports = {port["port"] for port in service["spec"]["ports"]}
            own = [address for address in nodes if not any((address, port) in taken for port in ports)]
            taken |= {(address, port) for address in own for port in ports}
            status = {"loadBalancer": {"ingress": [{"ip": address, "ipMode": "VIP"} for address in own]} if own else {}}
            if service.get("status") != status:
                self.replace(world, {**service, "status": status})
        return None


class MetalLB(ServiceAddresses):
    """MetalLB: an address from a pool, in the notation FIRST-LAST or as a network."""

    name = "metallb-controller"
    kinds = frozenset({"Service", "IPAddressPool"})
    annotations = ("metallb.io/loadBalancerIPs", "metallb.universe.tf/loadBalancerIPs")

    def _pool(self, world: Simulation, service: Object, *, is_requested: bool) -> Iterator[str]:
        del service
        for pool in self.list(world, "IPAddressPool"):
            for block in items_at(pool, "spec", "addresses") if is_requested or pool["spec"].get("autoAssign", True) else ():
                first, _, last = block.partition("-")
                if last:
                    start, end = ipaddress.ip_address(first.strip()), ipaddress.ip_address(last.strip())
                    yield from (str(start + n) for n in range(int(end) - int(start) + 1))
                else:
                    yield from map(str, ipaddress.ip_network(block, strict=False))
