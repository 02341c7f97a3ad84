"""The machines of K3s, and the order in which they can become Talos machines."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.commands.inspection.apps import FoundApp
from portkey_migrate.commands.inspection.contents import Contents
from portkey_migrate.core.model import value_at

_COMMON = ("cpu", "memory", "pods", "ephemeral-storage", "hugepages-")  # what every node has
_DEVICE_KEYS = ("usb", "hostpci")
CONTROL_PLANES = 3


class Machine(NamedTuple):
    name: str
    address: str
    server: bool
    etcd: bool
    devices: tuple[str, ...] = ()
    vm: int = 0  # its id in Proxmox; 0: it is not a VM, or Proxmox was not asked
    host: str = ""  # its Proxmox host
    data: tuple[str, ...] = ()  # the apps whose volumes are only on its disk

    @property
    def description(self) -> str:
        role = "server, etcd" if self.etcd else "server without etcd" if self.server else "agent"
        return ", ".join([role, *([f"on {self.host}"] if self.host else []), *self.devices])


def find_machines(
    contents: Contents, apps: Sequence[FoundApp], vms: Mapping[str, Mapping[str, Any]], api_addresses: Collection[str] = ()
) -> list[Machine]:
    """The machines of K3s in the order of their conversion: agents first, a server last. `vms` and `api_addresses`: see `Home`.

    No app can move before the first machine runs Talos, so that one should have no data. The server that the kubeconfig names is the
    last one, unless an app needs another: K3s cannot be reached without it.
    """
    found = [_machine(node, apps, vms) for node in contents.all("Node")]
    needed = {app.nodes for app in apps}
    found.sort(
        key=lambda one: (one.server, (one.name,) in needed, one.address in api_addresses or one.name in api_addresses, len(one.devices), one.name)
    )
    first = next((one for one in found[:-1] if not one.data), found[0] if found else None)
    return sorted(found, key=lambda one: one is not first)


def roles(machines: Sequence[Machine]) -> dict[str, str]:
    """What each machine becomes. Two control planes would be worse than one: etcd stops when either is lost (facts/etcd#two-members)."""
    control_planes = CONTROL_PLANES if len(machines) >= CONTROL_PLANES else 1
    return {one.name: "controlplane" if n < control_planes else "worker" for n, one in enumerate(machines)}


def _machine(node: Mapping[str, Any], apps: Sequence[FoundApp], vms: Mapping[str, Mapping[str, Any]]) -> Machine:
    name, labels = str(node["metadata"]["name"]), node["metadata"].get("labels") or {}
    devices = [key for key in value_at(node, "status.allocatable") or {} if not key.startswith(_COMMON)]
    devices += [f"the only one for {app.name}" for app in apps if app.nodes == (name,)]
    vm = vms.get(name, {})
    devices += [f"{key}: {one}" for key, one in (vm.get("config") or {}).items() if key.startswith(_DEVICE_KEYS)]
    address = next((str(one["address"]) for one in value_at(node, "status.addresses") or [] if one.get("type") == "InternalIP"), "")
    server = any(f"node-role.kubernetes.io/{role}" in labels for role in ("control-plane", "master"))
    data = tuple(app.name for app in apps if any(claim.node == name for claim in app.claims))
    etcd = "node-role.kubernetes.io/etcd" in labels
    return Machine(name, address, server, etcd, tuple(devices), int(vm.get("id", 0)), str(vm.get("host", "")), data)
