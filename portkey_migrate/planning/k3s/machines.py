"""A machine of K3s, as its Node, Proxmox and the machine itself describe it to `migrate init`."""

import re
from collections.abc import Mapping, Sequence
from ipaddress import IPv4Network
from typing import Any, NamedTuple

from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.boards import BOARDS, Board, board_of, needs_overlay
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.nodes.k3s_servers import ETCD, address_of, is_server
from portkey_migrate.planning.k3s.apps import FoundApp
from portkey_migrate.planning.k3s.machine_facts import MachineFacts
from portkey_migrate.systems.k3s.hardware import TUNNELS, ipv4_addresses
from portkey_migrate.systems.k3s.node_options import options_of
from portkey_migrate.systems.proxmox.vm_configuration import hardware as hardware_of_vm
from portkey_migrate.systems.talos import network

#: Tailscale, Headscale and NetBird take their addresses from it (RFC 6598).
OF_VPNS = IPv4Network("100.64.0.0/10")
_VPN_LINKS = ("tailscale", "wg", "wt", "zt", "nebula", "netmaker")
_COMMON = ("cpu", "memory", "pods", "ephemeral-storage", "hugepages-")  # what every node has
_DEVICE_KEY = re.compile(r"(usb|hostpci)\d+")


class VmSettings(NamedTuple):
    """What the configuration of a VM says. Only one with cloud-init has a network there."""

    storage: str = ""  # of its system disk
    gateway: str = ""
    name_servers: Sequence[str] = ()

    @classmethod
    def of(cls, config: Mapping[str, str]) -> VmSettings:
        storage, is_volume, _ = hardware_of_vm(config)["volume"].partition(":")
        gateways = ipv4_addresses(re.findall(r"\bgw=([^,]+)", config.get("ipconfig0", "")))
        name_servers = ipv4_addresses(re.split(r"[ ,;]+", config.get("nameserver", "")))
        return cls(storage if is_volume and "/" not in storage else "", next(iter(gateways), ""), name_servers)


class Machine(NamedTuple):
    name: str
    address: str
    server: bool
    etcd: bool
    devices: tuple[str, ...]
    vm: int  # its id in Proxmox; 0: it is not a VM, or Proxmox was not asked
    host: str  # its Proxmox host
    proxmox: VmSettings
    architecture: str  # as Kubernetes names it
    kernel: str
    k3s_options: Mapping[str, Sequence[str]]
    facts: MachineFacts
    overlay: str = ""  # as its owner has stated it

    @property
    def description(self) -> str:
        role = "server, etcd" if self.etcd else "server without etcd" if self.server else "agent"
        return ", ".join([role, *([f"on {self.host}"] if self.host else []), *self.devices])

    @property
    def gateway(self) -> str:
        return network.gateway(self.facts.hardware, self.address) or self.proxmox.gateway

    @property
    def name_server(self) -> str:
        return next(iter(self.facts.name_servers or self.proxmox.name_servers), "")

    @property
    def is_on_vpn(self) -> bool:
        """Whether it talks to the other nodes through a VPN."""
        has_vpn_option = any(option.startswith("vpn-auth") for option in self.k3s_options)
        if has_vpn_option or any(link.startswith(_VPN_LINKS) for link in self.k3s_options.get("flannel-iface", ())):
            return True
        if link := self.facts.hardware.link_with(self.address):
            return link.kind in TUNNELS
        return any(IPv4Network(address).subnet_of(OF_VPNS) for address in ipv4_addresses([self.address]))

    @property
    def model(self) -> str:
        return self.facts.processor.model if self.facts.processor else ""

    @property
    def possible_boards(self) -> Sequence[Board]:
        """Without the model, the name of the kernel can show a Raspberry Pi. Only the one for the chip BCM2712 shows which."""
        if self.overlay:
            return [BOARDS[self.overlay]]
        if self.facts.processor:
            return [board] if (board := board_of(self.model)) else []
        if "rpi-2712" in self.kernel:
            return [BOARDS["rpi_5"]]
        return [BOARDS["rpi_generic"], BOARDS["rpi_5"]] if re.search(r"-rpi-|-raspi|-v(8|7l?)\+", self.kernel) else []

    @property
    def board(self) -> Board | None:
        return self.possible_boards[0] if len(self.possible_boards) == 1 else None

    @property
    def may_be_board(self) -> bool:
        """Whether only its owner can say which board it is, if any."""
        return self.facts.processor is None and self.architecture.startswith("arm") and not self.vm and not self.board

    @property
    def lacks_overlay(self) -> bool:
        """Whether it is a board for which Talos has no image."""
        processor = self.facts.processor
        return processor is not None and needs_overlay(processor.name, processor.model, processor.firmware) and not self.board


def machine_of(node: Mapping[str, Any], apps: Sequence[FoundApp], vms: Mapping[str, Mapping[str, Any]], facts: Mapping[str, MachineFacts]) -> Machine:
    name = ObjectMeta(node).name
    vm = vms.get(name, {})
    config = vm.get("config") or {}
    devices = [key for key in value_at(node, "status.allocatable") or {} if not key.startswith(_COMMON)]
    devices += [f"the only node for {app.name}" for app in apps if app.nodes == (name,)]
    devices += [f"{key}: {device}" for key, device in config.items() if _DEVICE_KEY.fullmatch(key)]
    return Machine(
        name=name,
        address=address_of(node),
        server=is_server(node),
        etcd=ETCD in ObjectMeta(node).labels,
        devices=tuple(devices),
        vm=int(vm.get("id", 0)),
        host=str(vm.get("host", "")),
        proxmox=VmSettings.of(config),
        architecture=str(value_at(node, "status.nodeInfo.architecture") or "amd64"),
        kernel=str(value_at(node, "status.nodeInfo.kernelVersion") or ""),
        k3s_options=options_of(node),
        facts=facts.get(name, MachineFacts()),
    )
