"""How a Talos machine will find names and the time, by the plan, the operator's files and the old system (facts/talos#names)."""

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_address
from typing import Any, NamedTuple

from portkey_migrate.core.model import Node, value_at
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.systems.talos.documents import Document, sets_time

DEFAULT_TIME_SERVER = "time.cloudflare.com"
_DEFAULT_NAME_SERVERS = ("1.1.1.1", "8.8.8.8")
#: Talos refuses a `ResolverConfig` beside one of these.
_EARLIER_FIELDS = ("machine.network.nameservers", "machine.network.searchDomains", "machine.network.disableSearchDomain")


class Resolver(NamedTuple):
    servers: Sequence[str]  # empty: they come from DHCP or Proxmox, or are asked over TLS
    search_domains: Sequence[str]
    static_hosts: Mapping[str, str]  # the address of each name

    def fixed_address(self, host: str) -> str:
        """The address of a host for which no name server is asked; "" for any other."""
        return host if is_address(host) else self.static_hosts.get(host.lower(), "")

    def spellings(self, host: str) -> list[str]:
        """The names that are asked for a host, in their order."""
        if host.endswith("."):
            return [host]
        searched = [f"{host}.{domain}" for domain in self.search_domains]
        return [host, *searched] if "." in host else [*searched, host]


def resolver_of(node: Node, documents: Sequence[Document], hardware: Hardware) -> Resolver:
    """`documents`: the node's patches, or its own configuration."""
    domains = hardware.search_domains
    if node.config or decides_search_domains(documents):
        domains = tuple(map(str, _items(documents, "searchDomains.domains", "machine.network.searchDomains")))
    hosts: dict[str, str] = {}
    for entry in (*documents, *_items(documents, "machine.network.extraHostEntries")):
        for name in _items([entry], "hostnames", "aliases"):
            hosts[str(name).lower()] = str(value_at(entry, "ip") or value_at(entry, "name"))
    return Resolver(_name_servers(node, documents), domains, hosts)


def _name_servers(node: Node, documents: Sequence[Document]) -> Sequence[str]:
    entries = [*_items(documents, "nameservers")]
    if any(value_at(entry, "tlsServerName") for entry in entries):
        return ()
    planned = "" if node.config else node.machine.nameserver
    named = [planned, *(value_at(entry, "address") for entry in entries), *_items(documents, "machine.network.nameservers")]
    servers = [server for server in dict.fromkeys(map(str, named)) if is_address(server)]
    has_dhcp = any(document.get("kind") == "DHCPv4Config" or value_at(document, "machine.network.interfaces") for document in documents)
    return servers if servers or node.config or node.vm or has_dhcp else _DEFAULT_NAME_SERVERS


def decides_search_domains(documents: Sequence[Document]) -> bool:
    """Whether the operator's patches take the place of the old system's search domains."""
    return any(_values(documents, "searchDomains", *_EARLIER_FIELDS))


def time_servers_of(node: Node, documents: list[dict[str, Any]], hardware: Hardware) -> list[str]:
    """The servers that Talos asks by NTP. Empty: the operator's files name none, for example because they turn that off."""
    if not node.config and not sets_time(documents):
        return [*dict.fromkeys((*hardware.time_servers, DEFAULT_TIME_SERVER))]
    is_off = any(document.get("kind") == "TimeSyncConfig" and document.get("enabled") is False for document in documents)
    servers = [*map(str, _items(documents, "ntp.servers", "machine.time.servers"))]
    has_device = any(server.startswith("/") for server in servers)
    return [] if is_off or has_device or any(_values(documents, "machine.time.disabled", "ntp.useNTS")) else servers


def uses_proxy(documents: Sequence[Document]) -> bool:
    """Whether Talos downloads through a proxy, which then looks up the registry."""
    return any("https_proxy" in str(variables).lower() for variables in _values(documents, "machine.env", "variables"))


def is_address(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return False
    return True


def _values(documents: Sequence[Document], *paths: str) -> Iterator[Any]:
    for document in documents:
        yield from (value_at(document, path) for path in paths)


def _items(documents: Sequence[Document], *paths: str) -> Iterator[Any]:
    """The items of the lists at these paths. `talos-configuration-is-valid` reports a value that is no list."""
    for value in _values(documents, *paths):
        if isinstance(value, list):
            yield from value
