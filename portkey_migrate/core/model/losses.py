"""What can work on K3s and end with a move, as the plan names it under `accept-losses`. A released name is never changed."""

from __future__ import annotations

from typing import NamedTuple

LOSSES = {
    "udp-clients": "UDP or SCTP at an address of K3s that can neither move nor be forwarded",
    "udp-calls": "UDP between two apps while they run on different clusters",
    "own-connection": "a name or a VPN that the move itself may need, and that ends with the app's downtime",
    "backup-repository": "the backup repository of Talos, which the next `helm upgrade` replaces",
    "copy-back": "what the app writes on Talos, in a rollback whose copy cannot reach K3s",
    "host-ports": "the ports that the app opens on its node of K3s",
    "client-address": "the addresses of clients that still use an address of K3s",
    "cluster-ip": "a cluster IP that the app names",
    "policies": "the protection by NetworkPolicies, on a Talos that enforces none",
    "policy-peers": "connections that a NetworkPolicy admits on K3s, and not with Cilium",
    "calls": "calls to an app that Pods on Talos cannot reach",
    "local-time": "the time zone of K3s, where the move cannot carry it",
    "images": "an image that no registry was shown to have for Talos, if everything moves at once",
    "architecture": "a Pod that can start on a processor for which its image or its files were not made",
    "node-labels": "the node that a workload asks for",
    "routes": "routes whose controller or Gateway the plan does not give to Talos",
    "addresses": "an address of a Service that Talos does not get in one evening",
    "custom-dns": "the names that `coredns-custom` gives to Pods",
    "tunnels": "a machine's tunnel, such as WireGuard or Tailscale",
    "dhcp": "a DHCP server that is down while a machine first starts Talos",
}
#: The edition of the checks that try an evening, and the network of a machine. See `Plan.is_blocked_by`.
EDITION_2 = 2
#: The edition of the checks of boards, of the whole plan, and of the backups of Longhorn and Velero.
EDITION_3 = 3
#: The edition that notices a dead app behind a login through the tunnel of K3s.
EDITION_4 = 4
#: The edition that checks the trusted proxies before an evening.
EDITION_5 = 5
#: The edition of all checks that are new in 0.4.0.
EDITION_6 = 6
#: What `migrate init` writes.
NEWEST_EDITION = EDITION_6


class Loss(NamedTuple):
    """One loss of one app or node. In the plan it is `app/dns:udp-clients`."""

    subject: str
    name: str

    @classmethod
    def parse(cls, text: str) -> Loss:
        subject, _, name = text.partition(":")
        return cls(subject, name)

    def __str__(self) -> str:
        return f"{self.subject}:{self.name}"
