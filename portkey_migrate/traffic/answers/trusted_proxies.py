"""Recognizes an app that trusts only proxies in the Pod network of K3s, and so refuses what the ingress controller of Talos forwards."""

from __future__ import annotations

from collections.abc import Sequence
from http import HTTPStatus
from ipaddress import IPv4Network

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import value_at
from portkey_migrate.core.text import listed
from portkey_migrate.traffic.addresses.pools import ipv4_network

#: K3s and Talos give each node a part of a network of this size.
_USUAL_PREFIX = 16


def networks_of_nodes(context: Context, side: str) -> list[IPv4Network]:
    """The part of the Pod network that each node of a cluster has."""
    return [network for node in context.list(side, "Node") if (network := ipv4_network(str(value_at(node, "spec.podCIDR"))))]


def explain_refusal(before: int, now: int, of_k3s: Sequence[IPv4Network], of_talos: Sequence[IPv4Network]) -> str:
    """The likely cause and its remedy, if the status of an answer has turned to 400 or 403 and the Pod networks differ. Otherwise it is empty."""
    is_refused = HTTPStatus.OK <= before < HTTPStatus.BAD_REQUEST and now in (HTTPStatus.BAD_REQUEST, HTTPStatus.FORBIDDEN)
    if not (is_refused and of_k3s and of_talos) or _whole(of_k3s) == _whole(of_talos):
        return ""
    return f"The app may trust only proxies in {_whole(of_k3s)}, the Pod network of K3s: add {_whole(of_talos)} to its list of trusted proxies"


def _whole(parts: Sequence[IPv4Network]) -> str:
    """The Pod network that these parts are of, so that a remedy also covers the nodes that join later."""
    return listed(sorted({str(part.supernet(new_prefix=min(part.prefixlen, _USUAL_PREFIX))) for part in parts}))
