"""What cuts a trial off, and the addresses with which its probe proves that."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any
from urllib.parse import urlsplit

from portkey_migrate.apps.pods.helper_pods import COPY_PORT
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import COPY_LABEL
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import CLUSTERS, Ref, Side, value_at
from portkey_migrate.data.exports.repository import exports_of
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.traffic.answers.asking import ready_pods_behind

DNS_PORT = 53
_DNS = Ref("target", "Service", "kube-system", "kube-dns")
#: What these allow is added to our policy. They could open a way that the probe does not try, such as one port of the internet.
POLICIES_OF_A_CLUSTER = (
    "CiliumClusterwideNetworkPolicy.cilium.io",
    "GlobalNetworkPolicy.crd.projectcalico.org",
    "AdminNetworkPolicy.policy.networking.k8s.io",
)
#: The spec of the NetworkPolicy that lets the files in. It selects no Pod of the app, and opens no way out.
TO_RECEIVERS = {
    "podSelector": {"matchExpressions": [{"key": COPY_LABEL, "operator": "Exists"}]},
    "policyTypes": ["Ingress"],
    "ingress": [{"ports": [{"protocol": "TCP", "port": COPY_PORT}]}],
}


@dataclass(frozen=True)
class Isolation:
    outside: Mapping[str, str]  # HOST:PORT → what listens there. None of them belongs to an app
    dns: str  # HOST:PORT
    dns_labels: Mapping[str, str]

    @property
    def settings(self) -> dict[str, Any]:
        """For the commands `reach` and `watch` of the probe."""
        return {"outside": [*self.outside], "dns": self.dns}

    @property
    def policy(self) -> dict[str, Any]:
        """The spec of the NetworkPolicy."""
        own: list[Any] = [{"podSelector": {}}]
        dns = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": _DNS.namespace}}, "podSelector": {"matchLabels": self.dns_labels}}
        to_dns = {"to": [dns], "ports": [{"protocol": protocol, "port": DNS_PORT} for protocol in ("UDP", "TCP")]}
        return {"podSelector": {}, "policyTypes": ["Ingress", "Egress"], "ingress": [{"from": own}], "egress": [{"to": own}, to_dns]}


def read_isolation(context: Context, side: Side) -> Isolation:
    """Its addresses stand for the three ways out: another machine, a node of the cluster, and a Pod in another namespace."""
    _refuse_policies_of_the_cluster(context, side)
    dns = replace(_DNS, system=side)
    service = context.get(dns).object
    if service is None or not value_at(service, "spec.selector"):
        raise Blocked(f"{CLUSTERS[side]} has no Service kube-system/kube-dns with a selector, so a trial would have no DNS")
    outside = dict.fromkeys(_api_servers(context, "source"), "the K3s API server")
    if side == "target":
        outside |= dict.fromkeys(_api_servers(context, side), "the Talos API server")
    else:
        outside |= dict.fromkeys(_export_server(context), "the server for exports")
    for pod in ready_pods_behind(context, dns)[:1]:
        ports = (value_at(container, "readinessProbe.httpGet.port") for container in pod["spec"]["containers"])
        outside |= {f"{pod['status']['podIP']}:{port}": "a Pod in kube-system" for port in ports if isinstance(port, int)}
    return Isolation(outside, f"{service['spec']['clusterIP']}:{DNS_PORT}", service["spec"]["selector"])


def _api_servers(context: Context, side: str) -> Iterator[str]:
    found = context.get(Ref(side, "EndpointSlice", "default", "kubernetes")).object or {}
    for endpoint in found.get("endpoints") or ():
        yield f"{endpoint['addresses'][0]}:{found['ports'][0]['port']}"


def _export_server(context: Context) -> Iterator[str]:
    """There is none if the exports are in a folder."""
    url = urlsplit(exports_of(context).repository.removeprefix("rest:"))
    if url.hostname:
        yield f"{url.hostname}:{url.port or (443 if url.scheme == 'https' else 80)}"


def _refuse_policies_of_the_cluster(context: Context, side: Side) -> None:
    for kind in POLICIES_OF_A_CLUSTER:
        policies = readable(context, side, kind)
        if policies is None:
            raise Blocked(
                f"`migrate` may not list {kind} on {CLUSTERS[side]}, which could let a trial out", why="apply the roles that `migrate roles` prints"
            )
        for policy in filter(lets_out, policies):
            raise Blocked(f"{kind.partition('.')[0]} {policy['metadata']['name']} allows outgoing connections, so a trial may not be cut off")


def lets_out(policy: Mapping[str, Any]) -> bool:
    """Whether a policy of any kind allows Pods more than DNS. One of Cilium with a `nodeSelector` is about nodes."""
    specs = [spec for spec in policy.get("specs") or [policy.get("spec") or {}] if "nodeSelector" not in spec]
    for rule in (rule for spec in specs for rule in spec.get("egress") or () if rule.get("action", "Allow") == "Allow"):
        ports = {str(port.get("port")) for group in rule.get("toPorts") or [rule] for port in group.get("ports") or [{}]}
        if ports != {str(DNS_PORT)}:
            return True
    return False
