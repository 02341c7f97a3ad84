"""The table of the findings that a plan can accept, and their lines in `accept-losses`. `core/findings.py` judges them.

A released row keeps its name and the form of its object, because plans rely on them.
"""

from dataclasses import dataclass
from typing import NamedTuple


class Row(NamedTuple):
    """One kind of finding."""

    meaning: str
    object: str  # what a line names, for the manual. "": only the subject


class Loss(Row):
    """Something that works on K3s and ends with the move. The question names it, and it stops neither a rollback nor a downtime."""


class Risk(Row):
    """Something that can make a move fail or do harm. It blocks wherever its check runs, and stays a warning when it is accepted."""


FINDINGS: dict[str, Row] = {
    "trial": Risk("a trial that has failed, is inconclusive or has broken off", ""),
    "untried": Risk("a Pod that `migrate` lacks the permissions to test before the downtime", "workload"),
    "pod-addresses": Risk("Pods that have saved each other's IP addresses, if no trial shows that they find each other again", "workload"),
    "runs-twice": Risk("a program that must not run twice, in an app with `method: stateless`", ""),
    "acls": Risk("ACLs or extended attributes that the volume on Talos cannot store", "PVC"),
    "fs-group": Loss("the group and mode of the files in a `hostPath`, if Talos applies an `fsGroup` to their copy", "PVC"),
    "disk-owner": Loss("the owner and mode of the top directory of a data disk, if the app mounts that directory", "mount point"),
    "in-memory": Risk("Redis or Valkey keys that are lost with their Pod", "workload"),
    "waiting": Risk("Pods that fit on no other node in a drain", "app, or else namespace"),
    "restart": Risk("an app that a drain restarts outside its `window`", "app"),
    "order": Risk("a point in a phase at which the calculation of the order stops", "app or node"),
    "volsync-backup": Risk("an overdue VolSync backup; the move still needs a new one before the downtime", "PVC"),
    "lint": Risk("a warning of `migrate lint`, which fails only `--strict`", "rule"),
    "udp-clients": Loss("UDP or SCTP at a K3s IP address that can neither move nor be forwarded", "port or route"),
    "udp-calls": Loss("UDP between two apps while they run on different clusters", "caller and Service"),
    "own-connection": Loss("a DNS name or a VPN that the move itself may need, and that goes down with the app", "host, or `vpn`"),
    "backup-repository": Loss("the backup repository of Talos, which the next `helm upgrade` replaces", "ReplicationSource"),
    "api-extensions": Loss("a webhook or an APIService that K3s still calls after the app has stopped", "webhook, APIService or CRD"),
    "host-ports": Loss("the ports that the app opens on its K3s node", "workload"),
    "client-address": Loss("the IP addresses of clients that still use a K3s IP address", "Service"),
    "cluster-ip": Loss("a cluster IP that the app names", "Service"),
    "policies": Loss("the protection by NetworkPolicies, on a Talos that enforces none", "NetworkPolicy"),
    "policy-peers": Loss("connections that a NetworkPolicy admits on K3s, and not with Cilium", "NetworkPolicy"),
    "calls": Loss("calls to an app that Pods on Talos cannot reach", "called app"),
    "local-time": Loss("the time zone of K3s, where the move cannot carry it", "CronJob, or workload and mount"),
    "repeated-job": Loss("a finished Job that Argo CD or a HelmRelease runs again on the moved data", "Job"),
    "dry-run": Risk("an object or a Pod that K3s refuses in a dry run, or cannot try, before an all-at-once migration", "object"),
    "node-address": Loss("the IP address at which a `hostPort` or a local Service answers, if its volume goes to another K3s node", ""),
    "imported-images": Loss("the Pods of a drained node whose imported image the other nodes do not list", "image"),
    "kernel": Loss("iptables-legacy or a Bluetooth adapter, which a container has on K3s and Talos lacks", "container"),
    "unchecked-dns": Loss("the proof that a DNS server still answers, if it does not answer this computer", "Service"),
    "local-traffic": Loss("the packets for a Service with `externalTrafficPolicy: Local`, if Cilium announces it from another node", "Service"),
    "node-labels": Loss("the node that a workload asks for", "workload"),
    "routes": Loss("routes whose controller or Gateway the plan does not give to Talos", "route"),
    "dns-name": Loss("the IP address of a host name that no longer resolves after the move", "host"),
    "external-ips": Risk("`externalIPs` that Cilium takes from their machine when you apply the Service on Talos", ""),
    "cilium-feature": Loss("a restriction that only Cilium on K3s enforces", "`default-deny` or `egress-gateway`"),
    "login": Loss("the login or allow list with which K3s kept clients out", "URL, or Service and port"),
    "encrypted-disk": Loss("the encryption of a node's disks", "node, if the plan does not convert it"),
    "host-firewall": Loss("the firewall of a node", "node, if the plan does not convert it; or `cilium`"),
    "encrypted-traffic": Loss("WireGuard or IPsec between the nodes", ""),
    "tunnels": Loss("a node's tunnel, such as WireGuard or Tailscale", "link"),
    "links": Loss("the networks and routes of a node's link, which your patches do not give to Talos", "link"),
    "images": Loss("an image that no registry was shown to have, although a start in the downtime pulls it", "image"),
    "addresses": Loss("a Service's IP address or node port that Talos does not get", "Service"),
    "custom-dns": Loss("the DNS names that `coredns-custom` gives to Pods", ""),
    "evening-names": Loss("a DNS name that an all-at-once migration needs while your LAN's DNS server is down", "host"),
    "wifi": Risk("a network that a node reaches only by Wi-Fi", "network interface"),
    "time-server": Risk("time servers that do not answer, and that your files for Talos do not name", "server"),
    "file-server": Risk("a file server whose name has another IP address on Talos", "host"),
    "registry": Risk("a registry that stops with a node, or for which Talos has another login or no `rewrite`", "registry"),
    "installer": Risk("a registry that refuses the request for the installer image", "registry"),
    "discovery": Risk("apps that can be down while control planes without discovery take over the K3s VIP", ""),
    "disk-space": Risk("a Talos disk that may be too small for the volumes", ""),
    "longhorn-disk": Risk("a Longhorn disk that Talos does not mount, or that the files of K3s fill", "directory"),
    "replicas": Loss("the Longhorn replicas for which Talos has no disk space", "PVC"),
    "architecture": Loss("a Pod that can start on a CPU architecture for which its image or its files were not made", "image, or database"),
    "backup": Risk("an overdue Longhorn or Velero backup", "PVC"),
    "later-machine": Risk("a check that a node fails before its turn; its own conversion still requires it", "check"),
    "trusted-proxies": Risk("a list of trusted proxies without Talos, in an all-at-once migration", "container"),
    "copy-back": Loss("what the app writes on Talos, in a rollback whose copy cannot reach K3s or keep the old files", "PVC"),
    "separate-copies": Loss(
        "the changes to a copied directory, for another PVC or mount that only reads it or is left behind", "that PVC or workload"
    ),
    "dhcp": Loss("a DHCP server that stops with a node", "workload or program"),
    "emmc": Loss("the way back to K3s, on a board whose eMMC has K3s and is overwritten for Talos", ""),
    "k3s-options": Loss("K3s options that Talos does not get, or the taints of control planes; one line counts for all nodes", "option"),
    "address-as-host": Loss("a route whose host is the IP address of a node that leaves K3s", "IP address"),
    "networks": Loss("a setting that names a CIDR or an IP address of K3s that is different on Talos", "CIDR or IP address"),
    "unhealthy": Risk("an object that is ready on K3s and not on Talos", "object"),
    "operator-state": Loss("a generated Secret or an ID in `status` that its operator replaces on Talos", "object"),
    "regenerated": Risk("a generated value that each change of its ExternalSecret replaces", "ExternalSecret"),
    "settings": Risk("a key, a certificate or a setting of the platform that Talos lacks, or has with other values", "object"),
    "mirrors": Loss("the updates of a mirrored Secret whose original Talos lacks", "original"),
    "tunnel-origins": Risk("a route that a tunnel on Talos cannot reach, because its app is `planned`", "the other app"),
    "release-differs": Loss("an object of a release that Talos would get in a different form than on K3s", "object"),
    "undefined-kinds": Risk("a kind in a chart that no earlier task is known to define", "kind"),
    "token-reviews": Loss("logins with the token of a ServiceAccount, while the two apps run on different clusters", "the other app or store"),
    "stored-credentials": Loss("a stored token or CA of K3s, or a token Secret that no Pod mounts", "object"),
    "signing-key": Loss("logins outside the cluster that trust the signing key of K3s", "workload, or `issuer`"),
    "other-build": Loss("the image digest, if the node to which a volume moves has another one under the same tag", "image"),
    "older-build": Risk("a different image digest on the node to which a volume or an app returns", "image"),
    "renamed-claim": Risk("an empty volume after a rollback, if Git has replaced a PVC with one of another name", "PVC"),
    "path-pattern": Loss("the directory name by which a PVC that is created again finds its data, if it goes to another node", "PVC"),
    "pull-without-dns": Risk("a DNS server that pulls its image at each start, if its volume goes to another node", "workload"),
    "node-port-range": Loss("a `hostPort`, or a port of a Service at a node's IP address, that Cilium reserves for node ports", "port"),
    "vlan-filter": Risk("a VLAN whose traffic Cilium drops", ""),
    "component": Risk("a workload of the platform that needs a directory, a node or an image that Talos lacks", "workload"),
    "missing": Risk("a K3s object that Talos lacks without a reason", "object"),
    "backup-on-talos": Risk("a volume that had a backup on K3s, and has no current one on Talos when its old copy goes", "PVC"),
    "longhorn-replica": Risk("a Longhorn volume on Talos with one healthy replica and no backup when its old copy goes", "PVC"),
    "backup-before-conversion": Risk("an overdue VolSync backup when a node is converted", "PVC"),
    "other-program": Loss("a program or container outside K3s on a node", "program; or the Service, ConfigMap, node or namespace that uses it"),
    "pool-overlap": Risk("a load balancer pool that contains a VIP, or the IP address of a node, a gateway or a Service of K3s", "IP address"),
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
