"""Finds the Services and the IP addresses that the text of a setting names."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPv4Network

from portkey_migrate.core.model.changes import ObjectKey

#: A host name in a URL, a host name with a port, or a whole text that is a name.
_HOST = re.compile(r"(?:(?<=://)(?:[^/@\s]*@)?|(?<![\w.:/@-]))([a-z0-9][a-z0-9.-]*)(:\d+)?(?![\w.-])", re.IGNORECASE)
_ADDRESS = re.compile(r"(?<![\w.])\d{1,3}(?:\.\d{1,3}){3}(?:/\d{1,2}(?!\d))?(?!\.?\w)")


def services_in(text: str, namespace: str) -> Iterator[ObjectKey]:
    """The Services that a text names, if they exist. A name without a namespace needs a URL or a port, or must be the whole text."""
    for match in _HOST.finditer(text):
        name, _, rest = match[1].lower().partition(".")
        place, _, domain = rest.partition(".")
        is_address = domain.partition(".")[0] in ("", "svc") if rest else match[2] or match[0] == text or text.endswith("://", 0, match.start())
        if is_address:
            yield ObjectKey("Service", place or namespace, name)


def networks_in(text: str) -> list[IPv4Network]:
    """A single address counts as a network."""
    networks = []
    for address in _ADDRESS.findall(text):
        with suppress(ValueError):
            networks.append(IPv4Network(address, strict=False))
    return networks
