"""The steps with which an app keeps its node ports and the addresses of its load balancers."""

from __future__ import annotations

from portkey_migrate.core.items import Item, undo
from portkey_migrate.core.model import AppInventory
from portkey_migrate.traffic.addresses.steps import (
    IS_FREE,
    AdvertiseAddress,
    KeepNodePorts,
    ReleaseServiceAddress,
    ServiceAddressPool,
    TakeServiceAddress,
)


def prepare(inventory: AppInventory) -> list[Item]:
    """After the Services exist on Talos. The pools come last: Argo CD creates a Service that asks for its address already."""
    return [*_keep_node_ports(inventory, parks=True), *_allow(inventory)]


def remove(inventory: AppInventory) -> list[Item]:
    return undo(prepare(inventory))


def to_target(inventory: AppInventory) -> list[Item]:
    """After the switchover, because clients of the address write to the app on Talos at once."""
    return [*_release(inventory), *_take(inventory)]


def to_source(inventory: AppInventory) -> list[Item]:
    """When the app runs on K3s again."""
    return [*undo(_take(inventory)), *undo(_release(inventory), required_checks=IS_FREE)]


def without_source(inventory: AppInventory) -> list[Item]:
    """If everything moves at once, K3s has ended before the Services exist on Talos."""
    takes = (TakeServiceAddress(*service, k3s_has_ended=True) for service in _moving(inventory))
    return [*_keep_node_ports(inventory, parks=False), *_allow(inventory), *takes]


def _keep_node_ports(inventory: AppInventory, *, parks: bool) -> list[Item]:
    """An operator would undo a change of a Service that it has created, and an installed app has its own Services on Talos."""
    arriving = () if inventory.installed else (*inventory.owned, *inventory.shared)
    ports = [port for port in inventory.open_ports if (port.node_port or port.moves) and f"Service/{port.namespace}/{port.service}" in arriving]
    return list(dict.fromkeys(KeepNodePorts(port.namespace, port.service, parks and port.moves) for port in ports))


def _allow(inventory: AppInventory) -> list[Item]:
    addresses = dict.fromkeys(address for _, _, address in _moving(inventory))
    return [step(address) for address in addresses for step in (ServiceAddressPool, AdvertiseAddress)]


def _release(inventory: AppInventory) -> list[Item]:
    return [ReleaseServiceAddress(*service) for service in _moving(inventory)]


def _take(inventory: AppInventory) -> list[Item]:
    return [TakeServiceAddress(*service) for service in _moving(inventory)]


def _moving(inventory: AppInventory) -> list[tuple[str, str, str]]:
    """The namespace, the name and the address of each Service whose address moves."""
    return list(dict.fromkeys((port.namespace, port.service, port.addresses[0]) for port in inventory.open_ports if port.moves))
