"""Tells the load balancers that the pools of Talos replace from those of other networks, such as a tailnet.

A Service without its class would get an address from a pool, so an unknown class counts as private.
"""

import re
from collections.abc import Mapping
from typing import Any

from portkey_migrate.core.model import value_at

CLASS = "spec.loadBalancerClass"
_OF_THE_LAN = re.compile("metallb|cilium|kube-vip|purelb|servicelb")
_OF_A_VPN = re.compile("tailscale|netbird|zerotier|twingate|wireguard")


def is_class_of_the_lan(name: object) -> bool:
    return bool(_OF_THE_LAN.search(str(name))) and not is_class_of_a_vpn(name)


def is_class_of_a_vpn(name: object) -> bool:
    return bool(_OF_A_VPN.search(str(name)))


def private_class(service: Mapping[str, Any] | None) -> str:
    """The class that a Service has to keep on Talos, or "". The owner names the class of MetalLB, which marks the Services that it serves."""
    name = str(value_at(service, CLASS) or "")
    is_marked = any(key.endswith("/ip-allocated-from-pool") for key in value_at(service, "metadata.annotations") or ())
    return "" if is_class_of_the_lan(name) or (is_marked and not is_class_of_a_vpn(name)) else name
