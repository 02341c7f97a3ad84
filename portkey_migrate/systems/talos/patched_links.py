"""Finds the links of a machine in the operator's patches. Cards have other names on Talos, so a link is recognized by its networks."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from ipaddress import ip_interface, ip_network

from portkey_migrate.core.model import Node, Plan, value_at
from portkey_migrate.core.model.hardware import Hardware, Link
from portkey_migrate.systems.talos import network
from portkey_migrate.systems.talos.configuration import installer_of
from portkey_migrate.systems.talos.documents import Document, documents_of
from portkey_migrate.systems.talos.schematics import lacks_extension

_TAILNET = ip_network("100.64.0.0/10")


def missing(links: Sequence[Link], hardware: Hardware, address: str, node: Node, plan: Plan) -> list[Link]:
    """Those of these links whose VLAN tag, networks, DHCP client or routes the patches lack. `address`: that of the node."""
    documents = documents_of(node, plan)
    entries = [*_entries(documents, has_all_aliases=not network.is_patched(node, plan))]
    main = network.main_card(hardware, address)
    tags = {entry.get("vlanID") or entry.get("vlanId") for entry in entries}
    services = {document.get("name") for document in documents if document.get("kind") == "ExtensionServiceConfig"}
    gets_tailscale = "tailscale" in services and not lacks_extension(plan, installer_of(node, plan), "siderolabs/tailscale")
    networks = _networks(entries, "addresses", "address") | _networks(entries, "routes", "destination") | _networks(entries, "routes", "network")
    clients = sum(bool(entry.get("dhcp") or (entry.get("kind") == "DHCPv4Config" and entry.get("name") != network.alias(0))) for entry in entries)
    leased = [link for link in links if link.leased and link != main and (not link.vlan or link.vlan in tags)]

    def is_there(link: Link) -> bool:
        if gets_tailscale and _is_of_tailscale(link):
            return True
        if link.vlan and link.vlan not in tags:
            return False
        if link in leased and clients >= len(leased):
            return True
        own = network.own_addresses(link, address) or (link.addresses if link.kind and link != main else ())
        routes = network.routes_of(link, network.gateway(hardware, address), network.pod_networks(plan))
        needed = [*own, *(route["destination"] for route in routes if "destination" in route)]
        return networks.issuperset(str(ip_interface(text).network) for text in needed)

    return [link for link in links if not is_there(link)]


def _is_of_tailscale(link: Link) -> bool:
    """Its extension creates the link, so no patch has its addresses."""
    return (link.name, link.kind) == ("tailscale0", "tun") and any(ip_interface(own).ip in _TAILNET for own in link.addresses)


def _entries(documents: Sequence[Document], *, has_all_aliases: bool) -> Iterator[Document]:
    """What can describe a link, also in the form from before Talos 1.12. A VLAN on an alias that no card has is never created."""
    aliases = {network.alias(0), *(document.get("name") for document in documents if document.get("kind") == "LinkAliasConfig")}
    on_no_card = [document.get("name") for document in documents if network.is_vlan_on_a_card(document) and document["parent"] not in aliases]
    for document in documents:
        if has_all_aliases or document.get("name") not in on_no_card:
            yield document
        for interface in _mappings(value_at(document, "machine.network.interfaces")):
            yield from (interface, *_mappings(interface.get("vlans")))


def _networks(entries: Sequence[Document], key: str, field: str) -> set[str]:
    """`talos-configuration-is-valid` refuses what is no CIDR."""
    found = set()
    for values in (entry[key] for entry in entries if isinstance(entry.get(key), list)):
        for value in values:
            with suppress(ValueError):
                found.add(str(ip_interface(str(value.get(field) if isinstance(value, dict) else value)).network))
    return found


def _mappings(values: object) -> list[Document]:
    return [value for value in values if isinstance(value, dict)] if isinstance(values, list) else []
