"""Mistakes in the plan's settings for Talos that `talosctl validate` accepts, and that would show only after K3s has left a machine."""

import re
from collections.abc import Iterator
from ipaddress import ip_address, ip_interface, ip_network

from portkey_migrate.core.model.plan import Node, Plan
from portkey_migrate.core.model.versions import minor

#: The oldest and the newest minor version of Kubernetes 1 that each Talos accepts (facts/talos#versions-of-kubernetes).
KUBERNETES_OF_TALOS: dict[tuple[int, ...], tuple[int, int]] = {(1, 12): (30, 35), (1, 13): (31, 36), (1, 14): (32, 37)}
DEFAULT_NETWORKS = {"pods": "10.244.0.0/16", "services": "10.96.0.0/12"}


def taken_over_address(plan: Plan) -> str:
    """The virtual address of K3s that Talos gets at the end; "" if the plan does not ask for that."""
    return plan.target.facts.get("takes_over_vip", "")


def version_problems(plan: Plan, node: Node) -> Iterator[str]:
    talos, kubernetes = plan.target.facts.get("talos", ""), plan.target.facts.get("kubernetes", "")
    accepted = KUBERNETES_OF_TALOS.get(minor(talos))
    if accepted and minor(kubernetes) and not (1, accepted[0]) <= minor(kubernetes) <= (1, accepted[1]):
        yield f"Talos {talos} runs Kubernetes 1.{accepted[0]} to 1.{accepted[1]}, not {kubernetes}"
    if "+" in kubernetes:
        yield f"`target.kubernetes` becomes the tag of images, so it has to be {kubernetes.partition('+')[0]} and not {kubernetes}"
    tag = _tag(node.machine.installer)
    if minor(tag) and minor(talos) and minor(tag) != minor(talos):
        yield f"the installer has Talos {tag}, and the plan has {talos}"


def version_warning(plan: Plan, node: Node) -> str:
    """The installer decides which version a machine gets (facts/talos#versions-to-avoid)."""
    version = _tag(node.machine.installer) or plan.target.facts.get("talos", "")
    if node.config or not re.match(r"v?1\.12\.[0-4]\b", version):
        return ""
    return f"Talos {version} unmounts the volumes of local-path when the kubelet restarts; use v1.12.11 in `talos` and `installer`"


def fails_with_uefi(installer: str) -> bool:
    """Whether an installer image can fail on a PC with UEFI after it has erased the disk (facts/talos#versions-to-avoid)."""
    return re.match(r"v?1\.14\.[0-4]\b", _tag(installer)) is not None


def _tag(installer: str) -> str:
    return installer.partition("@")[0].rpartition("/")[2].partition(":")[2]


def address_problems(plan: Plan, node: Node, address: str) -> Iterator[str]:
    """`address`: that of the node, with its prefix if that is known; "" if neither is."""
    facts, settings = plan.target.facts, node.machine
    own = ip_interface(address) if address else None
    vip = facts.get("vip", "")
    others = {f"the IP address of {node.name}": str(own.ip) if own else "", "the gateway": settings.gateway, "the DNS server": settings.nameserver}
    yield from (f"the VIP {vip} is {what}" for what, other in others.items() if vip and other == vip)
    for key, default in DEFAULT_NETWORKS.items():
        network = ip_network(facts.get(key, default), strict=False)
        inside = [other for other in dict.fromkeys((*others.values(), vip)) if other and ip_address(other) in network]
        if inside:
            yield f"the CIDR for {key}, {network}, contains IP addresses of your own network: {', '.join(inside)}"
        elif own is not None and own.network.overlaps(network):
            yield f"the CIDR for {key}, {network}, overlaps the network {own.network} of {node.name}"
    if own is not None and own.network.num_addresses > 1:
        outside = f"is not in the network {own.network} of {node.name}"
        if settings.gateway and ip_address(settings.gateway) not in own.network:
            yield f"the gateway {settings.gateway} {outside}"
        if vip and node.becomes == "controlplane" and ip_address(vip) not in own.network:
            yield f"the VIP {vip} {outside}. Choose one in the LAN of the control plane, and give any other node `becomes: worker`"


def host_name(node: Node) -> str:
    return node.name.partition(".")[0]


def _name_problems(plan: Plan, node: Node) -> Iterator[str]:
    """A control plane that joins etcd removes the member with its host name (facts/talos#names-with-dots)."""
    same = [other.name for other in plan.nodes.values() if other.becomes == "controlplane" and host_name(other) == host_name(node)]
    if len(same) > 1:
        yield f"etcd would call each of {', '.join(same)} {host_name(node)}, so only one can become a control plane"


def plan_problems(plan: Plan, node: Node) -> list[str]:
    """What the plan alone shows. A node with the operator's own configuration gets none of these settings."""
    of_settings = [] if node.config else [*version_problems(plan, node), *address_problems(plan, node, str((node.new or {}).get("ip", "")))]
    return [*_name_problems(plan, node), *of_settings]
