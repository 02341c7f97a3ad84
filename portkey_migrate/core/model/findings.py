"""The table of the findings whose verdict depends on the plan, and their lines in `accept-losses`. `core/findings.py` judges them.

A released row keeps its name, its edition and the form of its object, because plans rely on them.
"""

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
    "acls": Risk(0, "ACLs that the volume on Talos cannot store", "PVC"),
    "in-memory": Risk(0, "Redis or Valkey keys that are lost with their Pod", "workload"),
    "waiting": Risk(0, "Pods that fit on no other node in a drain", "app, or else namespace"),
    "restart": Risk(0, "an app that a drain restarts outside its `window`", "app"),
    "order": Risk(0, "a point in a phase at which the calculation of the order stops", "app or node"),
    "volsync-backup": Risk(0, "an overdue VolSync backup; the move still needs a new one before the downtime", "PVC"),
    "lint": Risk(0, "a warning of `migrate lint`, which fails only `--strict`", "rule"),
    "udp-clients": Loss(1, "UDP or SCTP at a K3s IP address that can neither move nor be forwarded", "port or route"),
    "udp-calls": Loss(1, "UDP between two apps while they run on different clusters", "caller and Service"),
    "own-connection": Loss(1, "a DNS name or a VPN that the move itself may need, and that goes down with the app", "host, or `vpn`"),
    "backup-repository": Loss(1, "the backup repository of Talos, which the next `helm upgrade` replaces", "ReplicationSource"),
    "host-ports": Loss(1, "the ports that the app opens on its K3s node", "workload"),
    "client-address": Loss(1, "the IP addresses of clients that still use a K3s IP address", "Service"),
    "cluster-ip": Loss(1, "a cluster IP that the app names", "Service"),
    "policies": Loss(1, "the protection by NetworkPolicies, on a Talos that enforces none", "NetworkPolicy"),
    "policy-peers": Loss(1, "connections that a NetworkPolicy admits on K3s, and not with Cilium", "NetworkPolicy"),
    "calls": Loss(1, "calls to an app that Pods on Talos cannot reach", "called app"),
    "local-time": Loss(1, "the time zone of K3s, where the move cannot carry it", "CronJob, or workload and mount"),
    "node-labels": Loss(1, "the node that a workload asks for", "workload"),
    "routes": Loss(1, "routes whose controller or Gateway the plan does not give to Talos", "route"),
    "tunnels": Loss(1, "a node's tunnel, such as WireGuard or Tailscale", "link"),
    "sysctls": Risk(1, "a sysctl that only some Talos nodes allow", None),
    "images": Loss(2, "an image that no registry was shown to have for Talos, in an all-at-once migration", "image"),
    "addresses": Loss(2, "a Service's IP address that Talos does not get in an all-at-once migration", "Service"),
    "custom-dns": Loss(2, "the DNS names that `coredns-custom` gives to Pods", ""),
    "evening-names": Loss(2, "a DNS name that an all-at-once migration needs while your LAN's DNS server is down", "host"),
    "wifi": Risk(2, "a network that a node reaches only by Wi-Fi", "network interface"),
    "time-server": Risk(2, "time servers that do not answer, and that your files for Talos do not name", "server"),
    "architecture": Loss(3, "a Pod that can start on a CPU architecture for which its image or its files were not made", "image, or database"),
    "backup": Risk(3, "an overdue Longhorn or Velero backup", "PVC"),
    "unknown-backups": Risk(3, "backups that `migrate` may not list", None),
    "later-machine": Risk(3, "a check that a node fails before its turn; its own conversion still requires it", "check"),
    "later-commit": Risk(3, "a change in Git that a later move will require", None),
    "missing-task": Risk(3, "a task that a later item of the plan needs", None),
    "flux-resumes": Risk(3, "`suspend: false`, with which Flux ends the pause of a move", None),
    "edited-schematic": Risk(3, "an installer that is not built from its schematic", None),
    "dead-behind-login": Risk(4, "an app that is down behind its login, as the tunnel of K3s shows", None),
    "trusted-proxies": Risk(5, "a list of trusted proxies without Talos, in an all-at-once migration", "container"),
    "copy-back": Loss(6, "what the app writes on Talos, in a rollback whose copy cannot reach K3s", "PVC"),
    "separate-copies": Loss(6, "the changes to a copied directory, for another PVC or mount that does not write to it", "that PVC or workload"),
    "dhcp": Loss(6, "a DHCP server that is down while a machine first boots Talos", "workload or program"),
    "k3s-options": Loss(6, "K3s flags that no patch has, or the taints of control planes; one line counts for all nodes", "option"),
    "links": Risk(6, "a VLAN without an IP address, or a bond or bridge that the patch with a node's VLANs lacks", None),
    "address-as-host": Loss(6, "a route whose host is the IP address of a node that leaves K3s", "IP address"),
    "next-conversion": Risk(6, "what the next conversion would refuse, in a `migrate preflight` of the whole plan", None),
    "kube-vip": Risk(6, "a kubeconfig with kube-vip's VIP, when two servers become one", None),
    "networks": Loss(6, "a setting that names a CIDR or an IP address of K3s that is different on Talos", "CIDR or IP address"),
    "unhealthy": Risk(6, "an object that is ready on K3s and not on Talos", "object"),
    "regenerated": Risk(6, "a generated value that each change of its ExternalSecret replaces", "ExternalSecret"),
    "settings": Risk(6, "a key, a certificate or a setting of the platform that Talos lacks, or has with other values", "object"),
    "mirrors": Loss(6, "the updates of a mirrored Secret whose original Talos lacks", "original"),
    "tunnel-origins": Risk(6, "a route that a tunnel on Talos cannot reach, because its app is `planned`", "the other app"),
    "release-differs": Loss(6, "an object of a release that Talos would get in a different form than on K3s", "object"),
    "undefined-kinds": Risk(6, "a kind in a chart that no earlier task is known to define", "kind"),
    "made-earlier": Risk(6, "an object of a chart that an earlier task also creates", None),
    "token-reviews": Loss(6, "logins with the token of a ServiceAccount, while the two apps run on different clusters", "the other app or store"),
    "other-build": Loss(7, "the image digest, if the node to which a volume moves has another one under the same tag", "image"),
    "older-build": Risk(7, "a different image digest on the node to which a volume returns", "image"),
    "path-pattern": Loss(7, "the directory name by which a PVC that is created again finds its data, if it goes to another node", "PVC"),
    "pull-without-dns": Risk(7, "a DNS server that pulls its image at each start, if its volume goes to another node", "workload"),
    "node-port-range": Loss(7, "a `hostPort`, or a port of a Service at a node's IP address, that Cilium reserves for node ports", "port"),
    "vlan-filter": Risk(7, "a VLAN whose traffic Cilium drops", ""),
    "component": Risk(7, "a workload of the platform that needs a directory, a node or an image that Talos lacks", "workload"),
    "missing": Risk(7, "a K3s object that Talos lacks without a reason", "object"),
    "backup-before-conversion": Risk(7, "an overdue VolSync backup when a node is converted", "PVC"),
    "snapshot-before-downtime": Risk(7, "a VM whose snapshot is missing when an app stops, although it was not at its preparation", None),
    "other-program": Loss(7, "a program outside K3s on a node, to which a Service or a DNS setting points", "Service, ConfigMap, node or namespace"),
    "pool-overlap": Risk(7, "a load balancer pool that contains a VIP, or the IP address of a node, a gateway or a Service of K3s", "IP address"),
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
