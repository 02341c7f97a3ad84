"""Where the host names of apps lead, as the resolver of this computer sees it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from portkey_migrate.apps.network.apps_ingress_address import published_addresses
from portkey_migrate.apps.network.route_addresses import current_address
from portkey_migrate.apps.network.routes import ANY_HOST
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import CLUSTERS, AppInventory, Host, Side, value_at

_SIDES: tuple[Side, ...] = ("source", "target")


@dataclass(frozen=True)
class Name:
    """A host name, which can be a wildcard."""

    name: str
    sides: Mapping[str, str]  # each address that it resolves to → the cluster that has it, or ""
    served_at: Mapping[Side, str]  # cluster → the address at which it serves this name, or ""

    def leads_to(self, side: str) -> bool:
        return side in self.sides.values()

    def leads_only_to(self, side: str) -> bool:
        return set(self.sides.values()) == {side}

    @property
    def leads_elsewhere(self) -> bool:
        """Whether it has no address here, or one of neither cluster, as with a tunnel or a reverse proxy."""
        return not self.sides or self.leads_to("")

    @property
    def text(self) -> str:
        return f"{self.name} ({', '.join(self.sides) or 'no address'})"

    def change_to(self, side: Side) -> str:
        """The change of its record, as in `notes.example.org from 10.0.0.1 to 10.0.0.2`."""
        wrong = ", ".join(address for address, holder in self.sides.items() if holder not in (side, ""))
        return f"{self.name} from {wrong} to {self.served_at[side] or f'the ingress controller of {CLUSTERS[side]}'}"


def look_up(context: Context, inventories: Iterable[AppInventory], *, as_recorded: bool = False) -> list[Name]:
    """The names of these apps. `as_recorded`: no cluster is read, because one may be off, or users may be waiting."""
    hosts = {host.name: (inventory, host) for inventory in inventories for host in inventory.hosts if host.name != ANY_HOST}
    if not hosts:
        return []
    sides = () if as_recorded else context.sides
    served = {name: {side: _served_at(context, *pair, side, is_read=side in sides) for side in _SIDES} for name, pair in hosts.items()}
    # Later lines win: the address of a converted machine, or of an ingress, has belonged to K3s before.
    holders = {inventory.address_of(host, side): side for side in ("target", "source") for inventory, host in hosts.values()}
    holders |= _holders_of_nodes(context, sides, talos_has_an_address=any(addresses["target"] for addresses in served.values()))
    holders |= {address: side for side in reversed(sides) for service in context.list(side, "Service") for address in published_addresses(service)}
    holders |= {addresses["target"]: "target" for addresses in served.values() if "target" in sides}
    resolved = context.in_parallel([partial(context.resolve, host.asked_name) for _, host in hosts.values()])
    return [Name(name, {address: holders.get(address, "") for address in found}, served[name]) for name, found in zip(hosts, resolved, strict=True)]


def without_a_name(inventories: Iterable[AppInventory]) -> list[str]:
    """The routes that serve every name, which clients can use by the address of K3s."""
    return sorted({f"{host.namespace}/{host.ingress}" for inventory in inventories for host in inventory.hosts if host.name == ANY_HOST})


def _served_at(context: Context, inventory: AppInventory, host: Host, side: Side, *, is_read: bool) -> str:
    return (current_address(context, side, host) if is_read else "") or inventory.address_of(host, side)


def _holders_of_nodes(context: Context, sides: Sequence[str], *, talos_has_an_address: bool) -> dict[str, str]:
    """ServiceLB serves at each node of K3s, and ends when the machine is converted.

    If the ingress controller of Talos publishes no address, it may listen on the nodes themselves, which only the operator knows.
    """
    machines = context.plan.nodes.values() if context.plan is not None else ()
    converted = {machine.name for machine in machines if machine.new is None and talos_has_an_address}
    return {
        str(entry["address"]): "source" if side == "source" or node["metadata"]["name"] in converted else ""
        for side in sides
        for node in context.list(side, "Node")
        for entry in value_at(node, "status.addresses") or ()
    }
