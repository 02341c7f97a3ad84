"""Recognizes the programs on which a whole home can depend, such as DNS, a VPN or a login server."""

import re

from portkey_migrate.core.cluster.names import DNS_PORT
from portkey_migrate.core.cluster.programs import image_name
from portkey_migrate.core.model import value_at
from portkey_migrate.inspection.assignment.assignment import AssignedApp, Assignment

#: Parts of the names of images and of apps.
VPN = r"wireguard|wg-easy|wg-portal|wg-access|openvpn|tailscale|headscale|netbird|zerotier|nebula|twingate|strongswan|ipsec|\bvpn\b"
_DNS = r"pi-?hole|adguard|blocky|dnsmasq|unbound|technitium|coredns|bind9|powerdns|\bp?dns\b"
_LOGIN = r"authelia|authentik|keycloak|kanidm|zitadel|ldap|pocket-id|oauth2-proxy|forward-auth|tinyauth|\b(dex|sso|auth)\b"
_PASSWORDS = r"vaultwarden|bitwarden|passbolt|psono|1password|onepassword|openbao|\b(vault|passwords)\b"
_AUTOMATION = r"home-?(assistant|automation|bridge)|openhab|domoticz|iobroker|node-?red|zigbee|zwave|deconz|mosquitto|emqx|mqtt|matter-server"
_ESSENTIAL = re.compile(f"{VPN}|{_DNS}|{_LOGIN}|{_PASSWORDS}|{_AUTOMATION}")
_CRITICAL = re.compile(f"{_PASSWORDS}|{_AUTOMATION}")
_STAGES = {2: re.compile(r"zigbee|zwave|deconz|matter-server|2mqtt"), 1: re.compile(r"mosquitto|emqx|mqtt"), 3: re.compile(_AUTOMATION)}
#: Of DNS, DHCP, IPsec, OpenVPN, MQTT and WireGuard.
_PORTS = {53, 67, 500, 1194, 1883, 51820}


def is_essential(app: AssignedApp, assignment: Assignment) -> bool:
    for key in app.of_kind("Service"):
        if any(port["port"] in _PORTS for port in value_at(assignment.objects[key], "spec.ports") or ()):
            return True
    return any(map(_ESSENTIAL.search, _names_of(app, assignment)))


def is_critical(app: AssignedApp, assignment: Assignment) -> bool:
    """Whether an app keeps passwords or automates the home. Its owner moves it when all others have shown that Talos works."""
    return any(map(_CRITICAL.search, _names_of(app, assignment)))


def stage_in_automation(app: AssignedApp, assignment: Assignment) -> int:
    """1 for an MQTT broker, 2 for a bridge to radio devices, 3 for another program of home automation, else 0. Each uses the stages before it.

    Most of them name their broker only in a file on their volume.
    """
    names = _names_of(app, assignment)
    return next((stage for stage, pattern in _STAGES.items() if any(map(pattern.search, names))), 0)


def _names_of(app: AssignedApp, assignment: Assignment) -> list[str]:
    return [app.name, *(image_name(program.image) for program in assignment.programs_of(*app.workloads) if program.keeps_running)]


def serves_dns_at_its_node(app: AssignedApp, assignment: Assignment) -> bool:
    """Whether a Pod opens port 53 of its node. One in the network of its node need not declare that port."""
    for program in assignment.programs_of(*app.workloads):
        ports = program.spec.get("ports") or ()
        if any(port.get("hostPort") == DNS_PORT for port in ports):
            return True
        is_server = any(port.get("containerPort") == DNS_PORT for port in ports) or re.search(_DNS, image_name(program.image))
        if is_server and program.pods.get("hostNetwork"):
            return True
    return False
