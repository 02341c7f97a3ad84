"""What the Cilium of a new Talos needs in one home: Gateways, encryption, Services for Pods that forward packets, and ports of the nodes."""

import re
from collections.abc import Iterator
from pathlib import Path

from portkey_migrate.core.cluster.programs import image_name
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.versions import numbers
from portkey_migrate.core.text import listed
from portkey_migrate.core.yaml_writer import entry, typed
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.network.encryption import encryption_of, value_that_encrypts
from portkey_migrate.inspection.network.plugins import cilium_settings
from portkey_migrate.inspection.network.route_addresses import GATEWAY, is_served_by_cilium
from portkey_migrate.inspection.network.routes import GATEWAY_API
from portkey_migrate.inspection.platform.fates import DEFINITION
from portkey_migrate.inspection.workloads.known_programs import VPN
from portkey_migrate.planning.home import Home
from portkey_migrate.planning.platform.addresses import serves_at_nodes
from portkey_migrate.systems.cilium import SERVES_GATEWAYS, USUAL_NODE_PORTS
from portkey_migrate.traffic.addresses.closed_ports import ports_of_nodes, value_that_opens
from portkey_migrate.traffic.addresses.pools import addresses_of_machines

#: The values that each home gets.
VALUES = Path(__file__).with_name("cilium_values.yaml")
#: A kustomization with the addresses of the CRDs of the Gateway API, and the file into which they are downloaded.
SOURCES_OF_DEFINITIONS = "talos/gateway-api"
DEFINITIONS_FILE = f"{SOURCES_OF_DEFINITIONS}/downloaded.yaml"
#: What the proposed Cilium needs (facts/cilium#gateways).
GATEWAY_API_VERSION = "v1.6.3"
_REQUIRED = ("backendtlspolicies", "gatewayclasses", "gateways", "grpcroutes", "httproutes", "referencegrants", "tlsroutes")
_OPTIONAL = ("listenersets", "tcproutes", "udproutes")
_PUBLISHED = f"https://raw.githubusercontent.com/kubernetes-sigs/gateway-api/{GATEWAY_API_VERSION}/config/crd"
#: The keys of `cilium-config` that decide how a Gateway treats its clients, each with its value below `gatewayAPI`.
_GATEWAY_VALUES = {
    "enable-gateway-api-alpn": "enableAlpn",
    "enable-gateway-api-app-protocol": "enableAppProtocol",
    "enable-gateway-api-proxy-protocol": "enableProxyProtocol",
    "gateway-api-service-externaltrafficpolicy": "externalTrafficPolicy",
    "gateway-api-use-remote-address": "useRemoteAddress",
    "gateway-api-xff-num-trusted-hops": "xffNumTrustedHops",
}
#: The keys of `cilium-config` that an owner has turned on with values of their own.
_FEATURES = {
    "enable-bgp-control-plane": "BGP",
    "enable-ingress-controller": "its ingress controller",
    "enable-egress-gateway": "egress gateways",
    "enable-ipv4-egress-gateway": "egress gateways for IPv4",
    "enable-bandwidth-manager": "the bandwidth manager",
    "enable-local-redirect-policy": "local redirect policies",
    "enable-ipv6": "IPv6",
}
#: Those that a new Talos gets, each with the value that has its `enabled`. BGP peers with nobody until Talos has its objects.
_CARRIED = {
    "enable-bgp-control-plane": "bgpControlPlane",
    "enable-ingress-controller": "ingressController",
    "enable-bandwidth-manager": "bandwidthManager",
    "enable-local-redirect-policy": "localRedirectPolicies",
}
#: The keys that decide how the ingress controller treats its clients.
_INGRESS_VALUES = {
    "enforce-ingress-https": "enforceHttps",
    "enable-ingress-proxy-protocol": "enableProxyProtocol",
    "ingress-default-lb-mode": "loadbalancerMode",
    "ingress-default-secret-namespace": "defaultSecretNamespace",
    "ingress-default-secret-name": "defaultSecretName",
}
_FOR_FORWARDERS = "bpf-lb-sock-hostns-only"
_FORWARDS = re.compile(f"{VPN}|istio/|linkerd/|kubevirt/")


def values_of_the_home(home: Home) -> str:
    """The text of talos/cilium.yaml."""
    settings = cilium_settings(home.source)
    lines = []
    if gateways(home):
        lines += ["gatewayAPI: # as on K3s", "  enabled: true", '  gatewayClass: { create: "false" } # a task copies the GatewayClasses from K3s']
        lines += [f"  {entry(name, typed(settings[key]))}" for key, name in _GATEWAY_VALUES.items() if settings.get(key)]
    lines += _features(home)
    if protocol := encryption_of(home.source.all("Node"), settings):
        lines.append(f"{value_that_encrypts(settings)} # K3s uses {protocol} between its nodes")
    if _forwarders(home) or settings.get(_FOR_FORWARDERS) == "true":
        lines.append("socketLB: { hostNamespaceOnly: true } # otherwise traffic that a Pod forwards, as a VPN does, cannot reach Services")
    ports = ports_of_nodes(home.assignment, addresses_of_machines(home.assignment), serves_at_nodes=serves_at_nodes(home))
    if closed := [str(number) for number in sorted({port.number for port in ports}) if number in USUAL_NODE_PORTS]:
        lines.append(f"{value_that_opens(ports, home.assignment)} # otherwise Cilium keeps port {listed(closed)} closed on the nodes")
    return VALUES.read_text(encoding="utf-8") + "".join(f"{line}\n" for line in lines)


def _features(home: Home) -> Iterator[str]:
    settings = cilium_settings(home.source)
    for value in (value for key, value in _CARRIED.items() if settings.get(key) == "true"):
        yield from (f"{value}: # as on K3s", "  enabled: true")
        if value == "ingressController":
            yield from (f"  {entry(name, typed(settings[key]))}" for key, name in _INGRESS_VALUES.items() if settings.get(key))
            its_class = home.assignment.objects.get(ObjectKey("IngressClass", "", "cilium"), {"metadata": {}})
            if ObjectMeta(its_class).annotations.get("ingressclass.kubernetes.io/is-default-class") == "true":
                yield "  default: true"
    if parts := _parts_of_hubble(home):
        yield f"hubble: {{ relay: {{ enabled: true }}{', ui: { enabled: true }' if 'hubble-ui' in parts else ''} }} # as on K3s"


def has_parts_that_start_later(home: Home) -> bool:
    """Whether Helm's `--wait` can fail on the first node: the ingress needs an IP address from a pool, and Hubble a node without a taint."""
    return cilium_settings(home.source).get("enable-ingress-controller") == "true" or bool(_parts_of_hubble(home))


def _parts_of_hubble(home: Home) -> set[str]:
    """The Deployments of Cilium's chart that K3s has and Talos lacks."""
    return {key.name for key in home.assignment.platform if key.kind == "Deployment" and key not in home.on_talos.cluster} & {
        "hubble-relay",
        "hubble-ui",
    }


def _forwarders(home: Home) -> list[str]:
    """The workloads whose Pods, or the Pods that they create, send on the packets of others (facts/cilium#packets-that-a-pod-forwards)."""
    found = []
    for key in home.assignment.index.workloads:
        images = [image_name(program.image) for program in home.assignment.programs_of(key) if not program.pods.get("hostNetwork")]
        if any(map(_FORWARDS.search, images)):
            found.append(f"{key.namespace}/{key.name}")
    return found


def doubts(home: Home) -> Iterator[str]:
    on_talos = cilium_settings(home.on_talos)
    if on_talos.get("kube-proxy-replacement") == "true" and on_talos.get(_FOR_FORWARDERS) != "true" and (names := _forwarders(home)):
        yield f"On Talos, packets that {listed(names)} forwards cannot reach Services until Cilium has the value `socketLB.hostNamespaceOnly: true`."
    if gateways(home) and cilium_settings(home.source).get("gateway-api-hostnetwork-enabled") == "true":
        yield "On K3s, the Gateways listen on the host network. On Talos, each gets a Service of type LoadBalancer instead."
    if home.target is not None and on_talos.get(SERVES_GATEWAYS) != "true" and (served := [key.name for key in _served_gateways(home)]):
        yield f"Cilium serves the Gateways {listed(served)} on K3s. Their apps cannot move until Talos runs Cilium with `gatewayAPI.enabled: true`."
    on_k3s = cilium_settings(home.source)
    kept = {*(_CARRIED if home.converts_machines else ()), *(setting for setting, value in on_talos.items() if value == "true")}
    lost = [feature for setting, feature in _FEATURES.items() if on_k3s.get(setting) == "true" and setting not in kept]
    lost += ["Hubble"] if _parts_of_hubble(home) and not home.converts_machines else []
    if lost:
        place = "talos/cilium.yaml" if home.converts_machines else "Cilium on Talos"
        yield f"These Cilium features are lost when K3s is decommissioned, unless you add their values to {place}: {', '.join(lost)}."


# ---- Gateways ----


def gateways(home: Home) -> list[ObjectKey]:
    """The Gateways that Cilium serves on K3s, if the plan installs Cilium."""
    return _served_gateways(home) if home.converts_machines else []


def _served_gateways(home: Home) -> list[ObjectKey]:
    return [key for key in home.assignment.index.of_kind(GATEWAY) if is_served_by_cilium(key, home.assignment.objects)]


def published_definitions(home: Home) -> dict[str, str]:
    """The address of each definition by its name, if those of K3s do not suffice for the Cilium of the plan."""
    keys = {name: ObjectKey(DEFINITION, "", f"{name}.{GATEWAY_API}") for name in (*_REQUIRED, *_OPTIONAL)}
    on_k3s = {name: ObjectMeta(home.assignment.objects[key]).annotations for name, key in keys.items() if key in home.assignment.objects}
    versions = (numbers(on_k3s.get(name, {}).get(f"{GATEWAY_API}/bundle-version", "")) for name in _REQUIRED)
    if not gateways(home) or all(version[:2] >= numbers(GATEWAY_API_VERSION)[:2] for version in versions):
        return {}
    found = {}
    for name in dict.fromkeys((*_REQUIRED, *on_k3s)):
        # Only the experimental channel still serves the versions and fields that its objects have on K3s.
        is_experimental = on_k3s.get(name, {}).get(f"{GATEWAY_API}/channel") == "experimental"
        found[keys[name].name] = f"{_PUBLISHED}/{'experimental' if is_experimental else 'standard'}/{GATEWAY_API}_{name}.yaml"
    return found
