"""Reads the settings with which a plan installs Cilium, and those of its ConfigMap."""

import re
from collections.abc import Mapping
from functools import reduce
from itertools import chain
from typing import Any

from portkey_migrate.core.model import Plan, unflatten, value_at
from portkey_migrate.systems import helm
from portkey_migrate.systems.talos.documents import documents_in

RELEASE = "cilium"
#: Talos gives this label to control planes, and Cilium gives no Service the address of such a node (facts/cilium#addresses-of-the-nodes).
NO_LOAD_BALANCER = "node.kubernetes.io/exclude-from-external-load-balancers"
USUAL_NODE_PORTS = range(30000, 32768)

# Keys of the ConfigMap `cilium-config`, and the Helm value from which the chart fills each.
SERVES_GATEWAYS = "enable-gateway-api"
REPLACES_KUBE_PROXY = "kube-proxy-replacement"
VLAN_BYPASS = "vlan-bpf-bypass"
DEVICES = "devices"
ENCRYPTIONS = {"enable-wireguard": "WireGuard", "enable-ipsec": "IPsec"}
HOST_FIREWALL = "enable-host-firewall"
POLICY_ENFORCEMENT = "enable-policy"
EGRESS_GATEWAYS = ("enable-egress-gateway", "enable-ipv4-egress-gateway")
_NODE_PORT_RANGE = "node-port-range"
_NODE_IPAM = "enable-node-ipam"
_DEFAULT_IPAM = "default-lb-service-ipam"
_VALUE_OF_KEY = {
    REPLACES_KUBE_PROXY: "kubeProxyReplacement",
    VLAN_BYPASS: "bpf.vlanBypass",
    DEVICES: "devices",
    HOST_FIREWALL: "hostFirewall.enabled",
    POLICY_ENFORCEMENT: "policyEnforcementMode",
    EGRESS_GATEWAYS[0]: "egressGateway.enabled",
    _NODE_PORT_RANGE: "nodePort.range",
    _NODE_IPAM: "nodeIPAM.enabled",
    _DEFAULT_IPAM: "defaultLBServiceIPAM",
}


def installations(plan: Plan) -> list[helm.Installation]:
    """The commands of the plan that install or upgrade Cilium."""
    commands = chain.from_iterable(task.commands.run for task in plan.tasks.values())
    return [found for found in helm.installations(commands) if found.release == RELEASE]


def planned_values(plan: Plan) -> dict[str, Any]:
    """The values in the task and in its files beside the plan."""
    layers: list[dict[str, Any]] = []
    for installation in installations(plan):
        for file in installation.values_of("--values"):
            layers += documents_in(file.replace("{plan}", str(plan.home)))
        layers.append(unflatten(installation.overrides))
    return reduce(helm.merged, layers, dict[str, Any]())


def planned_settings(plan: Plan) -> dict[str, str]:
    """Some keys of the ConfigMap that the planned values lead to. It is empty if the plan states no values."""
    values = planned_values(plan)
    if not values:
        return {}
    settings = {key: value_at(values, path) for key, path in _VALUE_OF_KEY.items()}
    if value_at(values, "encryption.enabled"):
        settings[f"enable-{value_at(values, 'encryption.type') or 'ipsec'}"] = True
    settings |= values.get("extraConfig") or {}
    return {key: _as_text(value) for key, value in settings.items()}


def _as_text(value: Any) -> str:
    if isinstance(value, list):
        return " ".join(map(str, value))
    return "" if value is None else str(value).lower()


def node_port_range(settings: Mapping[str, str]) -> range:
    """The ports of a node that Cilium opens only as node ports. There are none if kube-proxy serves the Services."""
    if settings.get(REPLACES_KUBE_PROXY) != "true":
        return range(0)
    limits = re.fullmatch(r"(\d+),(\d+)", settings.get(_NODE_PORT_RANGE, ""))
    return range(int(limits[1]), int(limits[2]) + 1) if limits else USUAL_NODE_PORTS


def gives_node_addresses(settings: Mapping[str, str]) -> bool:
    """Whether each Service of type LoadBalancer gets the addresses of the nodes, as with ServiceLB."""
    return settings.get(_NODE_IPAM) == "true" and settings.get(_DEFAULT_IPAM) == "nodeipam"


def lacks_gateway_api(plan: Plan) -> bool:
    """Whether the plan states all values of Cilium, and none of them lets it serve Gateways."""
    for task in plan.tasks.values():
        for installation in helm.installations(task.commands.run):
            has_other_files = not all(file.startswith("{plan}") for file in installation.values_of("--values"))
            if installation.release == RELEASE and (has_other_files or "gatewayAPI" in str(task.commands.run)):
                return False
    values = planned_values(plan)
    return bool(values) and not value_at(values, "gatewayAPI.enabled")


def serves_at_nodes(plan: Plan) -> bool:
    """Whether the Cilium of the plan gives Services the addresses of the nodes."""
    return gives_node_addresses(planned_settings(plan))
