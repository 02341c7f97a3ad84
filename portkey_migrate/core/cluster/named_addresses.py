"""Finds the Services and the IP addresses that the text of a setting names."""

import re
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPV4LENGTH, IPv4Address, IPv4Network

from portkey_migrate.core.model.changes import ObjectKey

#: A host name in a URL, a host name with a port, or a whole text that is a name.
_HOST = re.compile(r"(?:(?<=://)(?:[^/@\s]*@)?|(?<![\w.:/@-]))([a-z0-9][a-z0-9.-]*)(:\d+)?(?![\w.-])", re.IGNORECASE)
_BYTES = r"\d{1,3}(?:\.\d{1,3}){3}"
#: An address with a prefix, a mask or the last address of its range. Or its first bytes, as in `10.42.*`, `10.42.%` and `10.42.`.
_NETWORK = re.compile(
    rf"(?<![\w.])(?:(?P<address>{_BYTES})"
    rf"(?:(?:/|[ ,]+(?:netmask )?)(?P<mask>255(?:\.\d{{1,3}}){{3}})|/(?P<prefix>\d{{1,2}})| ?- ?(?P<last>{_BYTES}))?(?!\.?\w)"
    r"|(?P<start>(?:\d{1,3}\.){2,3}(?!\d)|\d{1,3}\.(?=[*%])))"
)
#: As a regular expression or JSON writes a dot and a slash.
_ESCAPED = re.compile(r"\\+([./])|\[(\.)\]")


def services_in(text: str, namespace: str) -> Iterator[ObjectKey]:
    """The Services that a text names, if they exist. A name without a namespace needs a URL or a port, or must be the whole text."""
    for match in _HOST.finditer(text):
        name, _, rest = match[1].lower().partition(".")
        place, _, domain = rest.partition(".")
        is_address = domain.partition(".")[0] in ("", "svc") if rest else match[2] or match[0] == text or text.endswith("://", 0, match.start())
        if is_address:
            yield ObjectKey("Service", place or namespace, name)


def hosts_in(text: str) -> Iterator[str]:
    """The host names in a text. A name without a dot needs a URL or a port, or must be the whole text."""
    for match in _HOST.finditer(text):
        if "." in match[1] or match[2] or match[0] == text or text.endswith("://", 0, match.start()):
            yield match[1].lower().rstrip(".")


def networks_in(text: str) -> list[IPv4Network]:
    """The networks in a text, however they are written. A single address counts as a network."""
    networks = []
    for match in _NETWORK.finditer(_ESCAPED.sub(r"\1\2", text) if "\\" in text or "[.]" in text else text):
        with suppress(ValueError):
            networks.append(_network_of(match))
    return networks


def _network_of(match: re.Match[str]) -> IPv4Network:
    if match["start"]:
        known = match["start"].count(".")
        return IPv4Network(f"{match['start']}{'.'.join('0' * (4 - known))}/{8 * known}")
    size = match["mask"] or match["prefix"] or IPV4LENGTH
    if match["last"]:
        size = IPV4LENGTH - (int(IPv4Address(match["address"])) ^ int(IPv4Address(match["last"]))).bit_length()
    return IPv4Network(f"{match['address']}/{size}", strict=False)
