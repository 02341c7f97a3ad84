"""Recognizes the programs that must not run on both clusters at once, also as sidecars. Most work for a service outside the home."""

import re

from portkey_migrate.core.cluster.programs import Program, image_name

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
