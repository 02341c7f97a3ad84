"""Finds what an app needs of the network of K3s, and what neither a relay nor Talos gives it: UDP, and addresses inside the cluster."""

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import IPv4Network
from typing import Any, cast

from portkey_migrate.apps.copies.cluster_ips import is_free_on_talos
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.named_addresses import networks_in
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.cluster.programs import running_programs
from portkey_migrate.core.cluster.workloads import containers_of, is_off, pod_spec
from portkey_migrate.core.findings import report
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import App, Member, Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import TCP, UDP, NetworkNeeds
from portkey_migrate.core.model.results import CheckResult, Marks, ok, skip, warn, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.cluster_networks import FIXED_PLACES, services_of
from portkey_migrate.inspection.network.network_policies import peers
from portkey_migrate.inspection.workloads.single_programs import is_only_a_client
from portkey_migrate.traffic.addresses.checks import dropped_by_cilium
from portkey_migrate.traffic.addresses.closed_ports import closed_ports
from portkey_migrate.traffic.addresses.pools import ipv4_network

_API_SERVER = ObjectKey("Service", "default", "kubernetes")
#: Kubernetes gives the first 256 addresses of a large range only to Services that ask for them (facts/kubernetes#fixed-cluster-ips).
_FIXED_BAND = 24


def read_network_needs(assigned: AssignedApp, assignment: Assignment, context: Context) -> NetworkNeeds:
    own = [key for key in (*assigned.of_kind("Service"), *assigned.created) if key.kind == "Service"]
    called = {key for workload in assigned.workloads for key in assignment.calls_of(workload) if assignment.places[key].assignment != "platform"}
    named = networks_in_objects(assigned, assignment)
    services = context.remembered("Services by cluster IP", lambda: _by_cluster_ip(assignment))
    cluster_ips = {str(network.network_address) for network in named if network.num_addresses == 1} | set(_fixed(own, assignment))
    return NetworkNeeds(
        udp_services=_without_tcp(own, assignment),
        udp_calls=_without_tcp(sorted(called.difference(own)), assignment),
        cluster_ips={address: services[address] for address in sorted(cluster_ips) if address in services},
        callers=_callers(own, assigned, context.remembered("callers by Service", lambda: _callers_by_service(assignment))),
    )


def _callers(services: Sequence[ObjectKey], assigned: AssignedApp, by_service: Mapping[ObjectKey, Sequence[ObjectKey]]) -> tuple[str, ...]:
    others = {caller for service in services for caller in by_service.get(service, ())}.difference(assigned.workloads)
    return tuple(sorted(f"{key.kind} {key.namespace}/{key.name}" for key in others))


def _callers_by_service(assignment: Assignment) -> dict[ObjectKey, list[ObjectKey]]:
    return grouped((service, workload) for workload in assignment.index.workloads for service in assignment.calls_of(workload))


def networks_in_objects(assigned: AssignedApp, assignment: Assignment) -> list[IPv4Network]:
    """The addresses and networks that the objects of an app name. A route to everywhere says nothing about peers."""
    return sorted({network for network in networks_in("\n".join(_settings(assigned, assignment))) if network.prefixlen})


def _settings(assigned: AssignedApp, assignment: Assignment) -> Iterator[str]:
    for workload in assigned.workloads:
        for pods in assignment.pods_of(workload):
            yield str([pods.spec.get("dnsConfig"), pods.spec.get("hostAliases")])
    for program in assignment.programs_of(*assigned.workloads):
        yield from program.texts
    for key in assigned.of_kind("ConfigMap"):  # also those that it reads from the API server
        yield from map(str, (assignment.objects[key].get("data") or {}).values())
    for key in (key for key in (*assigned.owned, *assigned.shared) if "Middleware" in key.kind or key.kind == "Ingress"):  # allow lists
        yield str([assignment.objects[key].get("spec"), ObjectMeta(assignment.objects[key]).annotations])
    for key in assignment.external.keys.intersection(assigned.of_kind("Service")):
        yield from assignment.external.destinations(key)
    for key in assigned.of_kind("NetworkPolicy"):  # `target-enforces-policies` compares what whole networks admit
        blocks = networks_in(str([peer.get("ipBlock") for peer in peers(assignment.objects[key])]))
        yield from (str(block) for block in blocks if block.num_addresses == 1)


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

_REAL_CASE = "test_addresses.py::test_preflight_names_what_keeps_an_app_from_its_users"
_LOSSES_CASE = "test_home_dns.py::test_what_cannot_be_forwarded_blocks_until_the_plan_accepts_it"
_OTHER_NETWORKS = "test_other_networks.py::test_settings_that_name_the_networks_of_k3s"
_CONNECTIONS = "facts/kubernetes#connections-between-clusters"


def counted(problems: Sequence[CheckResult], otherwise: str, cluster: str) -> CheckResult:
    """The worst of the problems that a check has found, with their number."""
    result = worst_of(problems, ok(otherwise))
    return result.having(value=len(problems), threshold=0, cluster=cluster)


@check(blocks=False, real_case=_LOSSES_CASE, reads=("source",), sources=_CONNECTIONS)
def app_needs_no_udp_relay(context: Context) -> CheckResult:
    """All UDP traffic of the app moves with its IP address, or is forwarded between the clusters."""
    inventory = inventory_of(context)
    if not inventory.moves_alone:
        return skip("the clusters never run together", cluster="source")
    ports = [port for port in inventory.open_ports if port.protocol != TCP and not port.moves and not port.is_forwarded]
    places = [f"{port.addresses[0]}:{port.port}" if port.addresses else f"node port {port.node_port}" for port in ports]
    places += [f"{host.kind.partition('.')[0]} {host.ingress}" for host in inventory.hosts if host.protocol == UDP]
    problems = []
    if places:
        what = f"after the switchover, K3s no longer answers UDP at {listed(list(dict.fromkeys(places)))}, and after a rollback Talos does not"
        lost_at = [*(port.label for port in ports), *(host.ingress for host in inventory.hosts if host.protocol == UDP)]
        problems.append(report(context, "udp-clients", lost_at, f"{what}, so its clients have to know an IP address of each cluster"))
    if calls := dict(_ending_udp_calls(context)):
        fix = "make them one app in phases/apps.yaml"
        problems.append(report(context, "udp-calls", calls, f"until both have moved, {listed([*calls.values()])} by UDP", fix).until("time"))
    result = counted(problems, "no UDP traffic of the app is cut off by its move", "source")
    has_downtime = context.rollback_seconds > 0
    if has_downtime and any(port.protocol == UDP for port in inventory.open_ports):
        lost = "Clients that have no other DNS server cannot resolve names" if inventory.serves_dns else "UDP traffic is not held, and is lost"
        statement = f"{lost} during the downtime. {result.for_the_question}".rstrip()
        return result.having(for_the_question=statement)
    return result


def _ending_udp_calls(context: Context) -> Iterator[tuple[str, str]]:
    """The name and the words for each call with an app that stays on K3s. A Service that also has a port for TCP alone is usually called there."""
    inventory = inventory_of(context)
    needs = inventory.network_needs
    forwarded = {f"{port.namespace}/{port.service}" for port in inventory.open_ports if port.is_forwarded}
    called = [name for name in needs.udp_services if needs.callers and name not in forwarded]
    for name in (*called, *needs.udp_calls):
        assignment = read_assignment(context, context.app)
        service = ObjectKey.parse(f"Service/{name}")
        ports = grouped((port["port"], port.get("protocol") or TCP) for port in value_at(assignment.objects.get(service), "spec.ports") or ())
        if not ports or [TCP] in ports.values():
            continue
        if name in called:
            callers = _callers_by_service(assignment).get(service, ())
            yield from ((f"{key.name}:{name}", f"{key.name} cannot call {name}") for key in callers if _stays_on_k3s(key, assignment, context))
        elif _stays_on_k3s(service, assignment, context):
            yield name, f"the app cannot call {name}"


def _stays_on_k3s(key: ObjectKey, assignment: Assignment, context: Context) -> bool:
    subjects = [f"app/{app}" for app in assignment.places[key].apps]
    return context.subject not in subjects and any(not context.migration.reached(subject, "routed") for subject in subjects)


@check(blocks=False, real_case=_REAL_CASE, needs_target=False, sources=_CONNECTIONS)
def app_needs_no_peer_address(context: Context) -> CheckResult:
    """Nothing shows that the app reads the IP address of its peer, which is different behind a relay."""
    inventory = inventory_of(context)
    problems = []
    local = dict.fromkeys(f"{port.namespace}/{port.service}" for port in inventory.open_ports if port.is_local and not port.moves)
    if local and inventory.moves_alone:
        what = f"despite externalTrafficPolicy Local of {listed(list(local))}, the app sees one private IP address for all clients that still use K3s"
        problems.append(report(context, "client-address", local, f"{what}, and cannot admit or ban them by their own IP addresses"))
    if not inventory.moves_alone:  # `addresses-can-move` needs Talos
        problems += dropped_by_cilium(context, inventory.open_ports)
    return counted(problems, "nothing shows that the app needs the IP address of its peer", "both")


@check(blocks=False, real_case=_OTHER_NETWORKS, needs_target=False, sources="facts/kubernetes#fixed-cluster-ips")
def app_needs_no_cluster_ip(context: Context) -> CheckResult:
    """The app names no cluster IP in its settings, and no Service of it has a fixed one, unless that Service has the same one on Talos."""
    app = cast("App", context.app)
    assignment = read_assignment(context, app)  # not the inventory: since the preparation, a setting can have changed on both clusters
    named = read_network_needs(assignment.apps[app.name], assignment, context).cluster_ips.items()
    lost = ((address, service) for address, service in named if not _keeps_its_address(service, address, assignment, context))
    changing = {f"{address} (Service {service})": service for address, service in lost}
    values: Marks = {"value": len(changing), "threshold": 0, "cluster": "both"}
    if changing and not context.has_target and services_of(context, "target") is None:
        network = services_of(context, "source") or "of K3s"
        return warn(f"the app depends on a cluster IP: {listed([*changing])}", f"create Talos with the Service CIDR {network}", **values)
    if changing:
        what = f"the app names or fixes a cluster IP that is different on Talos: {listed([*changing])}"
        fix = "use the name of the Service instead of its IP address. If a Service has a fixed `clusterIP`, recreate it without one"
        return report(context, "cluster-ip", changing.values(), what, fix, **values)
    return ok("no changing cluster IP was found in the app's objects", **values)


def _keeps_its_address(service: str, address: str, assignment: Assignment, context: Context) -> bool:
    on_talos = context.get(Ref("target", "Service", *service.split("/"))).object if context.has_target else None
    if on_talos is not None:
        return bool(value_at(on_talos, "spec.clusterIP") == address)
    if service in FIXED_PLACES:
        network = services_of(context, "target")
        return network is not None and str(network.network_address + FIXED_PLACES[service]) == address
    key = ObjectKey.parse(f"Service/{service}")
    # Without a stand-in, Argo CD creates the Service, with an address only if Git has one.
    is_synced = context.plan.moves_at_once and context.uses("target", ARGOCD) and address not in _fixed([key], assignment)
    is_copied = bool(assignment.places[key].apps) and key not in assignment.index.owners and not is_synced
    return is_copied and is_free_on_talos(address, context)


@check(blocks=False, real_case=_LOSSES_CASE, reads=("source",), sources=f"{_CONNECTIONS}, facts/cilium#the-range-of-node-ports")
def app_needs_no_host_port(context: Context) -> CheckResult:
    """No workload of the app serves at a port of its node, where nothing can forward its clients, and Cilium closes no port of the app."""
    inventory = inventory_of(context)
    if not inventory.moves_alone:
        return skip("each node keeps its IP address", cluster="source")
    problems = []
    if members := [member for member in inventory.members if _uses_ports_of_nodes(member, context)]:
        on_nodes = [f"{member.kind} {member.name}" for member in members]
        what = f"with hostNetwork or a hostPort, clients of {listed(on_nodes)} need the IP address of a Talos node after the switchover"
        problems.append(report(context, "host-ports", [member.label for member in members], f"{what}, and the old one after a rollback"))
    assignment = read_assignment(context, context.app)
    own = {key for key, place in assignment.places.items() if context.subject.removeprefix("app/") in place.apps}
    problems += closed_ports(context, assignment, lambda holder: context.subject if holder in own else "")
    return counted(problems, "the app opens no port of a node", "source")


def _uses_ports_of_nodes(member: Member, context: Context) -> bool:
    """A DaemonSet in the network of its node that declares no port is an agent of that node. A known client serves nobody there."""
    workloads = (found for found in context.list("source", member.kind, member.namespace) if ObjectMeta(found).name == member.name)
    spec = pod_spec(member.kind, next(workloads, None))
    ports = [*(container.get("ports") or ()) for container in containers_of(spec)]
    may_listen = member.kind not in ("DaemonSet", "CronJob") and not all(map(is_only_a_client, running_programs(spec)))
    serves = bool(spec.get("hostNetwork")) and (bool(ports) or may_listen)
    return not is_off(member) and (serves or any(port.get("hostPort") for port in ports))
