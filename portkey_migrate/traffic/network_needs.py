"""Finds what an app needs of the network of K3s, and what neither a relay nor Talos gives it: UDP, and addresses inside the cluster."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import IPv4Network
from typing import Any

from portkey_migrate.apps.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import containers_of
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.inventory import TCP, NetworkNeeds
from portkey_migrate.core.model.model_object_key import ObjectKey
from portkey_migrate.traffic.addresses.pools import ipv4_network

_ADDRESS = re.compile(r"(?<![\w.])\d{1,3}(?:\.\d{1,3}){3}(?:/\d{1,2}(?!\d))?(?!\.?\w)")
_API_SERVER = ObjectKey("Service", "default", "kubernetes")
#: Kubernetes gives the first 256 addresses of a large range only to Services that ask for them (facts/kubernetes#fixed-cluster-ips).
_FIXED_BAND = 24


def read_network_needs(assigned: AssignedApp, assignment: Assignment, context: Context) -> NetworkNeeds:
    """Settings are searched in the environment, the arguments, the DNS settings and the ConfigMaps of the app, and not in Secrets or files."""
    own = [key for key in (*assigned.of_kind("Service"), *assigned.created) if key.kind == "Service"]
    called = {key for workload in assigned.workloads for key in assignment.calls_of(workload) if assignment.places[key].assignment != "platform"}
    named = {network for text in _settings(assigned, assignment) for found in _ADDRESS.findall(text) if (network := ipv4_network(found))}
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
    callers: dict[ObjectKey, list[ObjectKey]] = {}
    for workload in assignment.index.workloads:
        for service in assignment.calls_of(workload):
            callers.setdefault(service, []).append(workload)
    return callers


def _settings(assigned: AssignedApp, assignment: Assignment) -> Iterator[str]:
    for workload in assigned.workloads:
        for pods in assignment.pods_of(workload):
            yield str([pods.spec.get("dnsConfig"), pods.spec.get("hostAliases")])
            for container in containers_of(pods.spec):
                yield from map(str, [*(container.get("command") or []), *(container.get("args") or [])])
                yield from (str(variable.get("value")) for variable in container.get("env") or [])
    for key in assigned.of_kind("ConfigMap"):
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
