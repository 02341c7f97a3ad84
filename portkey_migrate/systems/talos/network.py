"""The network of a Talos machine: its cards and its virtual addresses.

A machine gets the network of its old system, as far as cards with addresses and routes can express it.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from ipaddress import ip_interface, ip_network
from pathlib import Path
from typing import Any

from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.core.model.hardware import Hardware, Link
from portkey_migrate.systems.talos.documents import Document, documents_in

# ---- cards ----

K3S_PODS = "10.42.0.0/16"
#: Nodes get their parts of a Pod CIDR from its beginning. The rest of a larger one, such as 10.0.0.0/8 of Cilium, can have networks of the owner.
_USED_BY_NODES = 16
_LINK_DOCUMENTS = ("LinkAliasConfig", "LinkConfig", "BondConfig", "BridgeConfig", "VLANConfig", "DHCPv4Config")
_DEFAULT = "default"
_USUAL_MTU = 1500
_SECOND_METRIC = 2048  # a default route that DHCP gives another link comes after that of the main card


def alias(number: int) -> str:
    """The name of a card in the configuration. A link keeps it even if Linux gives it another name."""
    return f"net{number}"


def dhcp_document(link: str) -> Document:
    """For another link than the main card."""
    return {"apiVersion": "v1alpha1", "kind": "DHCPv4Config", "name": link, "routeMetric": _SECOND_METRIC, "ignoreHostname": True}


def main_card(hardware: Hardware, address: str) -> Link | None:
    """The card with the node's address. A bridge on one card counts as that card. None: the address is on a bond, a VLAN or a tunnel."""
    link = hardware.link_with(address)
    if link is not None and link.kind == "bridge":
        ports = [port for port in hardware.links if port.master == link.name]
        return replace(link, kind="", mac=ports[0].mac) if len(ports) == 1 and not ports[0].kind else None
    return link if link is not None and not link.kind else None


def with_prefix(hardware: Hardware, address: str) -> str:
    """An address with the prefix that it has on the machine, or that its network has there; "" if the machine is not in that network."""
    own = (ip_interface(own) for link in hardware.links for own in link.addresses)
    wanted = ip_interface(address).ip
    networks = sorted((other for other in own if wanted in other.network), key=lambda other: (other.ip != wanted, other.network.prefixlen))
    return f"{address}/{networks[0].network.prefixlen}" if networks else ""


def gateway(hardware: Hardware, address: str) -> str:
    """The default gateway of the link with this address; "" if it has none."""
    link = hardware.link_with(address)
    return next((route.gateway for route in (link.routes if link is not None else ()) if route.destination == _DEFAULT), "")


def is_vlan_on_a_card(document: Document) -> bool:
    """Whether a document builds on a card that `migrate` configures."""
    return document.get("kind") == "VLANConfig" and re.fullmatch(r"net\d+", str(document.get("parent"))) is not None


def is_patched(node: Node, plan: Plan) -> bool:
    """Whether the operator's patches configure links, other than VLANs on the cards. Then `migrate` configures only the node's address."""
    documents = [document for file in node.machine.patches for document in documents_in(Path(plan.home) / file)]
    vlans = [document.get("name") for document in documents if is_vlan_on_a_card(document)]
    others = (document for document in documents if document.get("name") not in vlans)
    return any(document.get("kind") in _LINK_DOCUMENTS or value_at(document, "machine.network.interfaces") for document in others)


def not_reproduced(hardware: Hardware, address: str) -> list[Link]:
    """The links with addresses that Talos gets only from a patch."""
    main = main_card(hardware, address)
    return [link for link in hardware.links if link.kind and link.addresses and (main is None or link.name != main.name)]


def used_cards(hardware: Hardware, address: str) -> list[Link]:
    """The main card, and then those with an address or a VLAN."""
    main = main_card(hardware, address)
    if main is None:
        return []
    parents = {link.parent for link in hardware.links}
    others = (link for link in hardware.links if not link.kind and main.name not in (link.name, link.master))
    return [main, *(link for link in others if own_addresses(link, address) or link.name in parents)]


def cards(hardware: Hardware, address: str, plan: Plan) -> list[dict[str, Any]]:
    """What each card gets besides the node's address and its gateway, the main card first: {mac, mtu, addresses, routes, dhcp}."""
    used = used_cards(hardware, address)
    default = gateway(hardware, address)
    return [
        {
            "mac": link.mac,
            "mtu": link.mtu if link.mtu != _USUAL_MTU else 0,
            "dhcp": link.leased and link is not used[0],
            "addresses": [] if link.leased and link is not used[0] else own_addresses(link, address),
            "routes": [*routes_of(link, default, pod_networks(plan))],
        }
        for link in used
    ]


def pod_networks(plan: Plan) -> list[str]:
    """The Pod CIDRs of both clusters. `source.pods` is optional, and `migrate init` proposes the CIDR of K3s for Talos."""
    return [plan.source.facts.get("pods") or K3S_PODS, *filter(None, [plan.target.facts.get("pods")])]


def own_addresses(link: Link, main: str) -> list[str]:
    """One address for each further network. Others are virtual addresses of kube-vip or keepalived, which move between machines."""
    interfaces = [ip_interface(address) for address in link.addresses]
    networks, out = {own.network for own in interfaces if str(own.ip) == main}, []
    for own in interfaces:
        if own.network not in networks and own.network.num_addresses > 1:
            networks.add(own.network)
            out.append(str(own))
    return out


def routes_of(link: Link, default: str, of_pods: Sequence[str]) -> Iterator[Mapping[str, str]]:
    """Routes through other routers than the default one, without those to the Pods of K3s."""
    whole = (ip_network(text, strict=False) for text in of_pods)
    pods = [ip_network(f"{network.network_address}/{max(network.prefixlen, _USED_BY_NODES)}") for network in whole]
    for route in link.routes:
        if route.destination == _DEFAULT:
            if not default:
                yield {"gateway": route.gateway}
        elif route.gateway != default and not any(ip_network(route.destination).network_address in network for network in pods):
            yield {"destination": str(ip_network(route.destination)), "gateway": route.gateway}


# ---- a further virtual address of a running control plane (facts/talos#a-second-virtual-address) ----

VIRTUAL_ADDRESS = "VirtualAddress"
VIP_DOCUMENT, _API_SERVER = "Layer2VIPConfig", "KubeAPIServerConfig"
#: The arguments of `talosctl`, which reads the patch from its input. It fails if the change would need a restart.
VIRTUAL_ADDRESS_PATCH = ("patch", "machineconfig", "--mode", "no-reboot", "--patch", "@/dev/stdin")


def link_of_first_address(configuration: Sequence[Mapping[str, Any]]) -> str:
    """The link that has the cluster's own virtual address; "" if there is none. It can be an alias, which outlasts a new name of the card."""
    return next((str(value_at(document, "link")) for document in configuration if document.get("kind") == VIP_DOCUMENT), "")


def virtual_address_patch(address: str, link: str, configuration: Sequence[Mapping[str, Any]] = ()) -> str:
    """Talos appends to both lists of names, and adds a document with a new name."""
    main: dict[str, Any] = {"machine": {"certSANs": [address]}}
    documents = [main, {"apiVersion": "v1alpha1", "kind": VIP_DOCUMENT, "name": address, "link": link}]
    if any(document.get("kind") == _API_SERVER for document in configuration):  # Talos refuses it together with the older field
        documents.append({"apiVersion": "v1alpha1", "kind": _API_SERVER, "certExtraSANs": [address]})
    else:
        main["cluster"] = {"apiServer": {"certSANs": [address]}}
    return "".join(f"---\n{json.dumps(document)}\n" for document in documents)
