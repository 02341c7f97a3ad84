"""Finds what an app needs of the network of K3s, and what neither a relay nor Talos gives it: UDP, and addresses inside the cluster."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import IPv4Network
from typing import Any

from portkey_migrate.apps.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.named_addresses import networks_in
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import TCP, UDP, NetworkNeeds
from portkey_migrate.core.model.results import FOR_THE_QUESTION, CheckResult, ok, skip, warn
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.traffic.addresses.checks import POD_ON_EACH_NODE, dropped_by_cilium
from portkey_migrate.traffic.addresses.pools import ipv4_network
from portkey_migrate.traffic.answers.trusted_proxies import networks_of_nodes, pod_network

_API_SERVER = ObjectKey("Service", "default", "kubernetes")
#: Kubernetes gives the first 256 addresses of a large range only to Services that ask for them (facts/kubernetes#fixed-cluster-ips).
_FIXED_BAND = 24


def read_network_needs(assigned: AssignedApp, assignment: Assignment, context: Context) -> NetworkNeeds:
    """Settings are searched in the programs, the DNS settings and the ConfigMaps of the app, and not in its volumes."""
    own = [key for key in (*assigned.of_kind("Service"), *assigned.created) if key.kind == "Service"]
    called = {key for workload in assigned.workloads for key in assignment.calls_of(workload) if assignment.places[key].assignment != "platform"}
    named = set(networks_in("\n".join(_settings(assigned, assignment))))
    services = context.remembered("Services by cluster IP", lambda: _by_cluster_ip(assignment))
    of_pods = [network for node in assignment.index.of_kind("Node") if (network := _network(assignment.objects[node], "spec.podCIDR"))]
    cluster_ips = {str(network.network_address) for network in named if network.num_addresses == 1} | set(_fixed(own, assignment))
    # A route to everywhere says nothing about peers. The other private networks are kept, because one of them may be that of Talos.
    private = sorted(network for network in named if network.prefixlen and network.is_private)
    has_pods = any(network.overlaps(pods) for network in private for pods in of_pods)
    return NetworkNeeds(
        udp_services=_without_tcp(own, assignment),
        udp_calls=_without_tcp(sorted(called.difference(own)), assignment),
        cluster_ips={address: services[address] for address in sorted(cluster_ips) if address in services},
        pod_networks=tuple(str(network) for network in private if has_pods and not network.is_loopback),
        callers=_callers(own, assigned, context.remembered("callers by Service", lambda: _callers_by_service(assignment))),
    )


def _callers(services: Sequence[ObjectKey], assigned: AssignedApp, by_service: Mapping[ObjectKey, Sequence[ObjectKey]]) -> tuple[str, ...]:
    others = {caller for service in services for caller in by_service.get(service, ())}.difference(assigned.workloads)
    return tuple(sorted(f"{key.kind} {key.namespace}/{key.name}" for key in others))


def _callers_by_service(assignment: Assignment) -> dict[ObjectKey, list[ObjectKey]]:
    return grouped((service, workload) for workload in assignment.index.workloads for service in assignment.calls_of(workload))


def _settings(assigned: AssignedApp, assignment: Assignment) -> Iterator[str]:
    for workload in assigned.workloads:
        for pods in assignment.pods_of(workload):
            yield str([pods.spec.get("dnsConfig"), pods.spec.get("hostAliases")])
    for program in assignment.programs_of(*assigned.workloads):
        yield from program.texts
    for key in assigned.of_kind("ConfigMap"):  # also those that it reads from the API server
        yield from map(str, (assignment.objects[key].get("data") or {}).values())


def _by_cluster_ip(assignment: Assignment) -> dict[str, str]:
    keys = assignment.index.of_kind("Service")
    return {str(value_at(assignment.objects[key], "spec.clusterIP")): f"{key.namespace}/{key.name}" for key in keys}


def _fixed(services: Sequence[ObjectKey], assignment: Assignment) -> Iterator[str]:
    first = _network(assignment.objects.get(_API_SERVER), "spec.clusterIP")
    for key in services:
        address = _network(assignment.objects[key], "spec.clusterIP")
        if first is not None and address is not None and address.subnet_of(first.supernet(new_prefix=_FIXED_BAND)):
            yield str(address.network_address)


def _without_tcp(services: Sequence[ObjectKey], assignment: Assignment) -> tuple[str, ...]:
    """The Services with Pods that have a port of another protocol."""
    specs = ((key, assignment.objects[key].get("spec") or {}) for key in services)
    other = (key for key, spec in specs if spec.get("selector") and any((port.get("protocol") or TCP) != TCP for port in spec.get("ports") or []))
    return tuple(f"{key.namespace}/{key.name}" for key in other)


def _network(manifest: Mapping[str, Any] | None, path: str) -> IPv4Network | None:
    return ipv4_network(str(value_at(manifest, path)))


# ---- checks ----
# They warn, because only the operator knows whether a need matters.

_REAL_CASE = "test_addresses.py::test_preflight_names_what_keeps_an_app_from_its_users"
_CONNECTIONS = "facts/kubernetes#connections-between-clusters"


@check(blocks=False, real_case=_REAL_CASE, reads=("source",), sources=_CONNECTIONS)
def app_needs_no_udp_relay(context: Context) -> CheckResult:
    """No UDP has to pass from one cluster to the other. A relay carries only TCP."""
    inventory = inventory_of(context)
    if inventory.strategy != ROLLING:
        return skip("the clusters never run together", cluster="source")
    needs, fixes = inventory.network_needs, []
    ports = [port for port in inventory.open_ports if port.protocol != TCP and not port.moves]
    places = [f"{port.addresses[0]}:{port.port}" if port.addresses else f"node port {port.node_port}" for port in ports]
    places += [f"{host.kind.partition('.')[0]} {host.ingress}" for host in inventory.hosts if host.protocol == UDP]
    outside = [f"after the switchover, K3s no longer answers UDP at {listed(list(dict.fromkeys(places)))}"] if places else []
    if outside:
        fixes.append("at the switchover, give these clients an address of Talos. Only an address of MetalLB or Cilium moves with an app")
    inside = [f"Pods of the other cluster cannot reach the UDP ports of {listed(needs.udp_services)}"] if needs.udp_services else []
    inside += [f"the app reaches the UDP ports of {listed(needs.udp_calls)} only if both run on one cluster"] if needs.udp_calls else []
    if inside:
        fixes.append("if Pods call each other by UDP, make them one app in phases/apps.yaml, or let them use TCP or the address of a load balancer")
    values = {"value": len(outside) + len(inside), "threshold": 0, "cluster": "source"}
    if not fixes:
        return ok("the app uses no UDP between the clusters", **values)
    note = {FOR_THE_QUESTION: f"A{outside[0][1:]}."} if outside else {}
    return warn("; ".join([*outside, *inside]), fixes, **values, **note)


@check(blocks=False, real_case=_REAL_CASE, needs_target=False, sources=_CONNECTIONS)
def app_needs_no_peer_address(context: Context) -> CheckResult:
    """Nothing shows that the app reads the address of its TCP peer, which is that of an entrance behind a relay, and in another network on Talos."""
    inventory, sentences, fixes = inventory_of(context), [], []
    local = dict.fromkeys(f"{port.namespace}/{port.service}" for port in inventory.open_ports if port.is_local and not port.moves)
    if local and inventory.strategy == ROLLING:
        sentences.append(f"{listed(list(local))} has externalTrafficPolicy Local, but clients that use K3s arrive with the address of a Pod of Talos")
        fixes.append("if the app admits or bans clients by their address, give them an address of Talos at the switchover")
    if inventory.strategy != ROLLING and (risk := dropped_by_cilium(context, inventory.open_ports)):  # `addresses-can-move` needs Talos
        sentences, fixes = [risk], [POD_ON_EACH_NODE]
    of_target = networks_of_nodes(context, "target") if inventory.network_needs.pod_networks and context.has_target else []
    named = [network for text in inventory.network_needs.pod_networks if (network := ipv4_network(text))]
    if named and not (of_target and all(any(map(network.subnet_of, named)) for network in of_target)):
        new = f"Pods of Talos are in {pod_network(of_target)}" if of_target else "Pods of Talos may be in another one"
        sentences.append(f"the settings of the app name {listed(inventory.network_needs.pod_networks)}, which includes Pods of K3s. {new}")
        fixes.append("if that is a list of trusted proxies or clients, add the Pod network of Talos before the move")
    values = {"value": len(sentences), "threshold": 0, "cluster": "both"}
    return warn("; ".join(sentences), fixes, **values) if sentences else ok("nothing shows that the app needs the address of its peer", **values)


@check(blocks=False, real_case=_REAL_CASE, needs_target=False, sources="facts/kubernetes#fixed-cluster-ips")
def app_needs_no_cluster_ip(context: Context) -> CheckResult:
    """The app names no cluster IP in its settings, and no Service of it has a fixed one, unless that Service has the same on Talos."""
    changing = [
        f"{address} (Service {service})"
        for address, service in inventory_of(context).network_needs.cluster_ips.items()
        if not context.has_target or value_at(context.get(Ref("target", "Service", *service.split("/"))).object, "spec.clusterIP") != address
    ]
    values = {"value": len(changing), "threshold": 0, "cluster": "both"}
    if changing:
        fix = "before the move, use the name of the Service in place of its address, and remove `clusterIP` from its manifest"
        return warn(f"the app names or fixes the cluster IP {listed(changing)}, which is another one on Talos", fix, **values)
    return ok("the app depends on no cluster IP", **values)
