"""Recognizes a DHCP server by its settings (facts/k3s#dhcp-servers). A declared port 67 is no sign, because it stays when DHCP is off."""

import re

from portkey_migrate.core.cluster.programs import Program, image_name

_ONLY_DHCP = re.compile(r"dhcpd\b|isc-dhcp|kea-dhcp4")
_ALSO_DHCP = re.compile(r"pi-?hole|dnsmasq")
_SWITCHES_OF_PI_HOLE = ("ftlconf_dhcp_active", "dhcp_active")
#: A range with `proxy` only adds the options for a start over the network.
_RANGE_OF_DNSMASQ = re.compile(r"(?m)^[ \t]*(--)?dhcp-range=(?!.*\bproxy\b).*\d+\.\d+\.\d+\.\d+")


def serves_dhcp(program: Program) -> bool:
    """Whether a program is set up to give out addresses. A switch in its own volume is seen only on its machine (`machines/k3s/dhcp.py`)."""
    image = image_name(program.image)
    if not program.keeps_running or "exporter" in image:
        return False
    if not _ALSO_DHCP.search(image):
        return bool(_ONLY_DHCP.search(image))
    switches = [value.lower() for name, value in program.variables.items() if name.lower() in _SWITCHES_OF_PI_HOLE]
    return "true" in switches or any(map(_RANGE_OF_DNSMASQ.search, program.texts))
