"""The table of the findings whose verdict depends on the plan, and their lines in `accept-losses`. `core/findings.py` judges them.

A released row keeps its name, its edition and the form of its object, because plans rely on them.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

#: What `migrate init` writes, and the edition of all rows that are new in 0.5.0. A version adds at most one edition.
NEWEST_EDITION = 7


class Row(NamedTuple):
    """One kind of finding."""

    since: int  # the first edition that it blocks; 0: it blocks every plan
    meaning: str
    object: str | None  # what a line names, for the manual. "": only the subject. None: no plan can accept it


class Loss(Row):
    """Something that works on K3s and ends with the move. The question names it, and it stops neither a rollback nor a downtime."""


class Risk(Row):
    """Something that can make a move fail or do harm. It blocks wherever its check runs, and stays a warning when it is accepted."""


FINDINGS: dict[str, Row] = {
    "trial": Risk(0, "a trial that has failed", ""),
    "acls": Risk(0, "ACLs that the volume of Talos cannot store", "claim"),
    "in-memory": Risk(0, "keys of Redis or Valkey that end with their Pod", "workload"),
    "waiting": Risk(0, "Pods that fit on no other node in a drain", "app, or else namespace"),
    "restart": Risk(0, "an app that a drain restarts outside its `window`", "app"),
    "order": Risk(0, "a point of a phase at which the calculation of the order stops", "app or node"),
    "volsync-backup": Risk(0, "an overdue backup of VolSync; the move still needs a new one before the downtime", "claim"),
    "lint": Risk(0, "a warning of `migrate lint`, which fails only `--strict`", "rule"),
    "udp-clients": Loss(1, "UDP or SCTP at an address of K3s that can neither move nor be forwarded", "port or route"),
    "udp-calls": Loss(1, "UDP between two apps while they run on different clusters", "caller and Service"),
    "own-connection": Loss(1, "a name or a VPN that the move itself may need, and that ends with the app's downtime", "host, or `vpn`"),
    "backup-repository": Loss(1, "the backup repository of Talos, which the next `helm upgrade` replaces", "ReplicationSource"),
    "host-ports": Loss(1, "the ports that the app opens on its node of K3s", "workload"),
    "client-address": Loss(1, "the addresses of clients that still use an address of K3s", "Service"),
    "cluster-ip": Loss(1, "a cluster IP that the app names", "Service"),
    "policies": Loss(1, "the protection by NetworkPolicies, on a Talos that enforces none", "NetworkPolicy"),
    "policy-peers": Loss(1, "connections that a NetworkPolicy admits on K3s, and not with Cilium", "NetworkPolicy"),
    "calls": Loss(1, "calls to an app that Pods on Talos cannot reach", "called app"),
    "local-time": Loss(1, "the time zone of K3s, where the move cannot carry it", "CronJob, or workload and mount"),
    "node-labels": Loss(1, "the node that a workload asks for", "workload"),
    "routes": Loss(1, "routes whose controller or Gateway the plan does not give to Talos", "route"),
    "tunnels": Loss(1, "a machine's tunnel, such as WireGuard or Tailscale", "link"),
    "sysctls": Risk(1, "a sysctl that only some nodes of Talos allow", None),
    "images": Loss(2, "an image that no registry was shown to have for Talos, if everything moves at once", "image"),
    "addresses": Loss(2, "an address of a Service that Talos does not get in one evening", "Service"),
    "custom-dns": Loss(2, "the names that `coredns-custom` gives to Pods", ""),
    "evening-names": Loss(2, "a name that one evening needs while the DNS server of the home is down", "host"),
    "wifi": Risk(2, "a network that a machine reaches only by Wi-Fi", "card"),
    "time-server": Risk(2, "time servers that do not answer, and that your files for Talos do not name", "server"),
    "architecture": Loss(3, "a Pod that can start on a processor for which its image or its files were not made", "image, or database"),
    "backup": Risk(3, "an overdue backup of Longhorn or Velero", "claim"),
    "unknown-backups": Risk(3, "backups that `migrate` may not list", None),
    "later-machine": Risk(3, "a check that a machine fails before its turn; its own conversion still demands it", "check"),
    "later-commit": Risk(3, "a change in Git that a later move will demand", None),
    "missing-task": Risk(3, "a task that a later item of the plan needs", None),
    "flux-resumes": Risk(3, "`suspend: false`, with which Flux ends the pause of a move", None),
    "edited-schematic": Risk(3, "an installer that is not built from its schematic", None),
    "dead-behind-login": Risk(4, "an app that is down behind its login, as the tunnel of K3s shows", None),
    "trusted-proxies": Risk(5, "a list of trusted proxies without Talos, if everything moves at once", "container"),
    "copy-back": Loss(6, "what the app writes on Talos, in a rollback whose copy cannot reach K3s", "claim"),
    "separate-copies": Loss(6, "the changes of a copied folder, for another claim or mount that does not write to it", "that claim or workload"),
    "dhcp": Loss(6, "a DHCP server that is down while a machine first starts Talos", "workload or program"),
    "k3s-options": Loss(6, "flags of K3s that no patch has, or the taints of control planes; one line counts for all machines", "option"),
    "links": Risk(6, "a VLAN without an address, or a bond or bridge that the patch with a machine's VLANs lacks", None),
    "address-as-host": Loss(6, "a route whose host is the IP address of a machine that leaves K3s", "address"),
    "next-conversion": Risk(6, "what the next conversion would refuse, in a `migrate preflight` of the whole plan", None),
    "kube-vip": Risk(6, "a kubeconfig with the address of kube-vip, when two servers become one", None),
    "networks": Loss(6, "a setting that names a network or an address of K3s, which is another one on Talos", "network or address"),
    "unhealthy": Risk(6, "an object that is ready on K3s and not on Talos", "object"),
    "regenerated": Risk(6, "a generated value that each change of its ExternalSecret replaces", "ExternalSecret"),
    "settings": Risk(6, "a key, a certificate or a setting of the platform that Talos lacks, or has with other values", "object"),
    "mirrors": Loss(6, "the updates of a mirrored Secret whose original Talos lacks", "original"),
    "tunnel-origins": Risk(6, "a route that a tunnel on Talos cannot reach, because its app is `planned`", "the other app"),
    "release-differs": Loss(6, "an object of a release that Talos would get in another form than K3s has it", "object"),
    "undefined-kinds": Risk(6, "a kind in a chart that no earlier task is known to define", "kind"),
    "made-earlier": Risk(6, "an object of a chart that an earlier task makes too", None),
    "token-reviews": Loss(6, "logins with the token of a ServiceAccount, while the two apps run on different clusters", "the other app or store"),
    "other-build": Loss(7, "the build of an image, if the node to which a volume goes has another one under its tag", "image"),
    "older-build": Risk(7, "another build of an image on the node to which a volume returns", "image"),
    "path-pattern": Loss(7, "the directory name by which a PVC that is created again finds its data, if it goes to another node", "PVC"),
    "pull-without-dns": Risk(7, "a DNS server that pulls its image at each start, if its volume goes to another node", "workload"),
    "node-port-range": Loss(7, "a `hostPort`, or a port of a Service at a node's IP address, that Cilium reserves for node ports", "port"),
    "vlan-filter": Risk(7, "a VLAN whose traffic Cilium drops", ""),
    "component": Risk(7, "a workload of the platform that needs a directory, a node or an image that Talos lacks", "workload"),
    "missing": Risk(7, "an object of K3s that Talos lacks without a reason", "object"),
    "backup-before-conversion": Risk(7, "an overdue backup of VolSync when a node is converted", "PVC"),
    "snapshot-before-downtime": Risk(7, "a VM whose snapshot is missing when an app stops, although it was not at its preparation", None),
    "other-program": Loss(7, "a program outside K3s on a node, to which a Service or a DNS setting leads", "Service, ConfigMap, node or namespace"),
    "pool-overlap": Risk(7, "a load balancer pool that contains a VIP, or the IP address of a node, a gateway or a Service of K3s", "address"),
}


@dataclass(frozen=True)
class Finding:
    """What a check has found. As a line of the plan it is `app/bot:images:bot:1.2`."""

    subject: str
    name: str
    object: str = ""  # the same in each run: no name of a Pod, no time and no count

    def __str__(self) -> str:
        return ":".join(filter(None, (self.subject, self.name, self.object)))


@dataclass(frozen=True)
class Acceptance(Finding):
    """A line of `accept-losses`, or an older key as such a line. Without an object, it covers all objects."""

    reason: str = ""  # from `accept` of a phase
    is_prefix: bool = False  # from `accept-waiting`, which also covers namespaces and workloads whose names begin so

    @classmethod
    def parse(cls, line: str) -> Acceptance:
        subject, _, rest = line.partition(":")
        name, _, object_ = rest.partition(":")
        return cls(subject, name, object_)

    def covers(self, finding: Finding) -> bool:
        return (self.subject, self.name) == (finding.subject, finding.name) and self.object in ("", finding.object)
