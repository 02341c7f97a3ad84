"""The Pod and Service networks of a new Talos: those of K3s, so that each setting that names them stays right."""

from collections.abc import Iterator, Sequence
from ipaddress import IPv4Network
from typing import NamedTuple

from portkey_migrate.core.cluster.named_addresses import networks_in
from portkey_migrate.core.model import value_at
from portkey_migrate.inspection.assignment.objects import Object, short_kind
from portkey_migrate.inspection.network.cluster_networks import networks_of_nodes, service_network, widened
from portkey_migrate.inspection.network.plugins import cilium_settings
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.planning.k3s.contents import Contents
from portkey_migrate.systems.k3s.node_options import options_of

_DEFAULT_PODS, _DEFAULT_SERVICES = IPv4Network("10.42.0.0/16"), IPv4Network("10.43.0.0/16")
_OTHERS = [IPv4Network(f"{first}.{second}.0.0/16") for first, seconds in ((10, range(44, 96)), (172, range(20, 32))) for second in seconds]
#: What announces the networks of a cluster by BGP: for each kind, the words of its `spec` for Pods and for Services.
_ANNOUNCED = {
    "CiliumBGPAdvertisement": ("'PodCIDR'", "'ClusterIP'"),
    "CiliumBGPPeeringPolicy": ("'exportPodCIDR': True", "'ClusterIP'"),
    "BGPPeer": ("'peerIP'", "'serviceClusterIPs'"),
    "BGPConfiguration": ("'peerIP'", "'serviceClusterIPs'"),
}


class Networks(NamedTuple):
    pods: IPv4Network
    services: IPv4Network


class Choice(NamedTuple):
    network: IPv4Network
    why_other: str = ""  # why it is not that of K3s


def networks_of(cluster: Contents) -> Networks:
    """An option of K3s tells the exact size. Cilium can give the Pods addresses from a pool of its own."""
    nodes = cluster.all("Node")
    cilium = cilium_settings(cluster)
    pool = networks_in(cilium.get("cluster-pool-ipv4-cidr", "")) if cilium.get("ipam") == "cluster-pool" else []
    pods = [*pool, *_option(nodes, "cluster-cidr"), *map(widened, networks_of_nodes(nodes)), _DEFAULT_PODS]
    told = [value_at(found, "spec.cidrs") for found in cluster.all("ServiceCIDR") if found["metadata"]["name"] == "kubernetes"]
    services = [*networks_in(str(told)), *_option(nodes, "service-cidr"), service_network(cluster.all("Service")) or _DEFAULT_SERVICES]
    return Networks(pods[0], services[0])


def _option(nodes: Sequence[Object], name: str) -> list[IPv4Network]:
    return networks_in(str([options_of(node).get(name) for node in nodes]))


def choose_for_talos(k3s: Contents, *, run_together: bool) -> tuple[Choice, Choice]:
    """For Pods and for Services."""
    of_k3s = networks_of(k3s)
    outside = [*_addresses_outside(k3s)]
    announced = [run_together and _is_announced(k3s, use) for use in range(len(of_k3s))]
    reasons = [_why_other(network, outside, is_announced=is_announced) for network, is_announced in zip(of_k3s, announced, strict=True)]
    if run_together and _shows_pod_addresses(k3s):
        reasons[0] = reasons[0] or f"the Pods on K3s use {of_k3s.pods} in your network without masquerading"
    if of_k3s.pods.overlaps(of_k3s.services):
        reasons[0] = reasons[0] or f"the K3s Pod CIDR {of_k3s.pods} overlaps its Service CIDR"
    taken = [*outside, *(network for network in of_k3s if network.prefixlen >= _DEFAULT_PODS.prefixlen)]
    taken += [network for network, reason in zip(of_k3s, reasons, strict=True) if not reason]
    free = (network for network in _OTHERS if not any(map(network.overlaps, taken)))
    pods, services = (Choice(next(free), reason) if reason else Choice(network) for network, reason in zip(of_k3s, reasons, strict=True))
    return pods, services


def _why_other(network: IPv4Network, outside: Sequence[IPv4Network], *, is_announced: bool) -> str:
    if address := next(filter(network.overlaps, outside), None):
        return f"the K3s CIDR {network} overlaps your LAN at {address.network_address}"
    return f"K3s announces {network} by BGP, so your router could not tell the clusters apart" if is_announced else ""


def _addresses_outside(k3s: Contents) -> Iterator[IPv4Network]:
    """Those of the machines and of load balancers."""
    yield from networks_in(str([value_at(node, "status.addresses") for node in k3s.all("Node")]))
    yield from networks_in(str([*map(published_addresses, k3s.all("Service"))]))


def _shows_pod_addresses(k3s: Contents) -> bool:
    """Whether a Pod of K3s can reach Talos with its own IP address. Talos would send the answer to its own Pods (facts/cilium#masquerading)."""
    cilium = cilium_settings(k3s)
    if cilium.get("enable-ipv4-masquerade") == "false" or cilium.get("enable-ip-masq-agent") == "true":
        return True
    nodes = networks_in(str([value_at(node, "status.addresses") for node in k3s.all("Node")]))
    if any(any(map(native.overlaps, nodes)) for native in networks_in(cilium.get("ipv4-native-routing-cidr", ""))):
        return True
    of_calico = (k3s.cluster[key].get("spec") or {} for key in k3s.cluster if short_kind(key) == "IPPool" and "calico" in key.kind)
    return any(networks_in(str(pool.get("cidr"))) and not pool.get("natOutgoing") and not pool.get("disabled") for pool in of_calico)


def _is_announced(k3s: Contents, use: int) -> bool:
    """`use`: the position in `Networks`."""
    announcing = (key for key in k3s.cluster if short_kind(key) in _ANNOUNCED and "metallb" not in key.kind)
    return any(_ANNOUNCED[short_kind(key)][use] in str(k3s.cluster[key].get("spec")) for key in announcing)
