"""The VLANs of a machine as documents of Talos (facts/talos#vlans). Each keeps its name, which MetalLB and Multus can rely on."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.core.model.hardware import VLAN, Hardware, Link
from portkey_migrate.systems.talos import network
from portkey_migrate.systems.talos.documents import Document, documents_of


class Vlan(NamedTuple):
    """A VLAN interface in a machine configuration."""

    tag: int
    has_address: bool


def writable(hardware: Hardware, address: str) -> dict[Link, str]:
    """The VLANs that are directly on a card, each with the name of that card on Talos."""
    aliases = {card.name: network.alias(number) for number, card in enumerate(network.used_cards(hardware, address))}
    aliases |= {port.name: aliases[port.master] for port in hardware.links if port.master in aliases and not port.kind}
    return {link: aliases[link.parent] for link in hardware.links if link.kind == VLAN and link.vlan and link.parent in aliases}


def patch(hardware: Hardware, address: str, pods: str) -> Iterator[Document]:
    """`pods`: the Pod network of K3s."""
    for link, card in writable(hardware, address).items():
        inherited = next(parent.mtu for parent in hardware.links if parent.name == link.parent)
        routes = network.routes_of(link, network.gateway(hardware, address), [pods])
        values: dict[str, Any] = {
            "vlanID": link.vlan,
            "vlanMode": link.vlan_protocol if link.vlan_protocol != "802.1q" else "",
            "parent": card,
            "mtu": link.mtu if link.mtu != inherited else 0,
            "addresses": [] if link.leased else [{"address": own} for own in network.own_addresses(link, address)],
            "routes": [*routes],
        }
        yield {"apiVersion": "v1alpha1", "kind": "VLANConfig", "name": link.name, **{key: value for key, value in values.items() if value}}
        if link.leased:
            yield network.dhcp_document(link.name)


def in_patches(hardware: Hardware, address: str, node: Node, plan: Plan) -> list[Link]:
    """The VLANs that the patches of a node put on their cards. If they configure other links too, only the main card has its name."""
    patched = [(found.get("vlanID"), found.get("parent")) for found in documents_of(node, plan) if network.is_vlan_on_a_card(found)]
    has_all_names = not network.is_patched(node, plan)
    vlans = writable(hardware, address).items()
    return [link for link, card in vlans if (link.vlan, card) in patched and (has_all_names or card == network.alias(0))]


def configured(node: Node, plan: Plan) -> Iterator[Vlan]:
    """The VLANs in the patches of a node or in its own configuration, also in the form from before Talos 1.12."""
    documents = documents_of(node, plan)
    leased = {found.get("name") for found in documents if found.get("kind") == "DHCPv4Config"}
    for found in documents:
        if found.get("kind") == "VLANConfig":
            yield Vlan(found.get("vlanID", 0), bool(found.get("addresses")) or found.get("name") in leased)
        for interface in value_at(found, "machine.network.interfaces") or ():
            yield from (Vlan(vlan.get("vlanId", 0), bool(vlan.get("addresses") or vlan.get("dhcp"))) for vlan in interface.get("vlans") or ())
