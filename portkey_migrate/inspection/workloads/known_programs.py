"""Recognizes the programs on which a whole home can depend, such as DNS, a VPN or a login server, and those that must not run twice."""

import re

from portkey_migrate.core.cluster.programs import Program, image_name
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
_DNS_PORT = 53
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
        if any(port.get("hostPort") == _DNS_PORT for port in ports):
            return True
        is_server = any(port.get("containerPort") == _DNS_PORT for port in ports) or re.search(_DNS, image_name(program.image))
        if is_server and program.pods.get("hostNetwork"):
            return True
    return False


# ---- programs that must not run on both clusters at once, also as sidecars. Most work for a service outside the home ----


#: Programs of which only one cluster may run one, by a part of their image's name, and what happens otherwise.
SINGLE = {
    "external-dns": "two of them overwrite each other's DNS records",
    "ddclient": "two of them overwrite each other's DNS records",
    "ddns": "two of them overwrite each other's DNS records",  # before the tunnel, because of images such as `cloudflareddns`
    "cloudflared": "the tunnel sends requests to any cluster that is connected",
    "tailscale/tailscale": "its key belongs to one device",
    "zerotier": "it is one member of its network",
    "renovate": "two of them open the same pull requests",
    "actions-runner": "GitHub gives a job to any runner",
    "gitlab-runner": "GitLab gives a job to any runner",
    "alertmanager": "two of them send each alert twice",
}
#: Images that are named after such a program, and only watch it or pass on what it sends.
_COMPANIONS = re.compile(r"exporter|reloader|alertmanager[-_](bot|discord|ntfy|gotify|webhook)")
#: The registry of a home can have a name such as `home.ddns.net`.
_REGISTRY = re.compile(r"^[^/]*[.:][^/]*/")
#: Programs that bring users from outside. Their origins can be stored at their provider.
_TUNNELS = re.compile(r"/(cloudflared|newt|frpc|rathole|ngrok|inlets(-pro)?|zrok)$")
_DNS_UPDATERS = re.compile(r"ddns|dyndns|ddclient|inadyn|duckdns|external-dns")
#: With these commands, cloudflared is a client and has no tunnel.
_CLIENT_COMMANDS = {"access", "proxy-dns"}


def is_tunnel(program: Program) -> bool:
    return bool(_TUNNELS.search(f"/{image_name(program.image)}")) and _CLIENT_COMMANDS.isdisjoint(program.words)


def is_only_a_client(program: Program) -> bool:
    """Whether a program is known to work through the connections that it opens itself."""
    is_server = {"server", "--server", "-s"}.intersection(program.words)  # the other end of a tunnel
    return (is_tunnel(program) and not is_server) or bool(_DNS_UPDATERS.search(program.short_image))


def why_single(program: Program) -> str:
    """What happens if a program runs twice; "" if no harm is known."""
    name = _REGISTRY.sub("", image_name(program.image))
    is_work = program.keeps_running or program.pods.get("restartPolicy", "Always") != "Always"  # a Job can do its work in init containers
    if not is_work or _COMPANIONS.search(program.short_image) or ("cloudflared" in name and _CLIENT_COMMANDS.intersection(program.words)):
        return ""
    if is_tunnel(program):
        return SINGLE["cloudflared"]
    return next((why for part, why in SINGLE.items() if part in name), "")
