"""What one evening needs of names. A DNS server on K3s is down from the stop of the apps until it starts on Talos."""

import re
from collections.abc import Collection, Iterator
from urllib.parse import urlsplit

from portkey_migrate.apps.platform.installed import commands_for_talos
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, skip
from portkey_migrate.core.model.tasks import Words
from portkey_migrate.core.ports import HomeNetwork
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import AssignedApp, Assignment
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.inspection.nodes.k3s_servers import machine_of
from portkey_migrate.inspection.platform.fates import CUSTOM_DNS
from portkey_migrate.inspection.platform.planned_copy import copied_by_the_plan
from portkey_migrate.inspection.storage.nfs import file_servers
from portkey_migrate.inspection.workloads.known_programs import serves_dns_at_its_node
from portkey_migrate.systems import helm
from portkey_migrate.systems.k3s.hosts import hosts_of
from portkey_migrate.systems.proxmox import proxmox_of
from portkey_migrate.systems.talos.network_services import is_address
from portkey_migrate.traffic.addresses import pools
from portkey_migrate.traffic.addresses.kept import subject_of_the_platform
from portkey_migrate.traffic.name_servers import network_of
from portkey_migrate.traffic.network_needs import counted

_PORT = 53
_TIMEOUT = 3.0  # seconds
_SSH_TIMEOUT = 30.0


def dns_servers(assignment: Assignment) -> dict[str, set[str]]:
    """The apps that serve port 53 to the home network, each with its addresses."""
    return {name: addresses for name, app in assignment.apps.items() if app.workloads and (addresses := _dns_addresses(app, assignment))}


def _dns_addresses(app: AssignedApp, assignment: Assignment) -> set[str]:
    addresses = pools.addresses_of_machines(assignment) if serves_dns_at_its_node(app, assignment) else set()
    has_udp_route = any("UDP" in route.kind for route in app.routes)
    services = _with_dns_port(app.of_kind("Service"), assignment)
    if services and has_udp_route:
        services += _with_dns_port([key for key in assignment.keys("platform") if key.kind == "Service"], assignment)
    for service in services:
        addresses.update(published_addresses(service), pools.external_ips(service))
    return addresses


def _with_dns_port(keys: Collection[ObjectKey], assignment: Assignment) -> list[Object]:
    services = (assignment.objects[key] for key in keys)
    return [service for service in services if any(port["port"] == _PORT for port in value_at(service, "spec.ports") or ())]


@check(
    real_case="test_evening_with_dns.py::test_home_keeps_its_writes_and_its_dns_records_although_a_configuration_is_lost",
    reads=("source",),
    sources="facts/k3s#what-k3s-brings-along",
)
def names_outlast_k3s(context: Context) -> CheckResult:
    """In an all-at-once migration, the downtime needs no name that only a DNS server on K3s resolves, and Talos gets `coredns-custom`."""
    plan = context.plan
    if plan.all_at_once is None or context.has_target or not plan.k3s_machines:
        return skip("no downtime of an all-at-once migration is ahead", cluster="source")
    assignment = read_assignment(context)
    problems = list(_custom_dns(context, assignment))
    servers = dns_servers(assignment)
    network = network_of(context)
    if not servers or network is None:
        return counted(problems, "no DNS name is lost when K3s is decommissioned", "source")
    app = min(servers)
    stopped = set[str]().union(*servers.values())
    others = [server for server in network.name_servers() if server not in stopped]
    names = {host: use for host, use in _hosts_of_this_computer(context, assignment) if _needs_dns(host) and not network.is_in_hosts_file(host)}
    problems += _name_of_the_exports(context, plan.all_at_once.exports, app)
    if lost := {host: use for host, use in names.items() if not any(_knows(network, server, host) for server in others)}:
        problems.append(_lost_names(context, lost, app))
    used = {node.machine.nameserver for node in plan.nodes.values()}.union(others if names else ()) - {""}
    statement = f"{app} is down too, so its clients cannot resolve names, and notifications can be lost."
    if used:
        statement += f" The move queries {listed(sorted(used))}, which must not forward to {app}."
    result = counted(problems, f"the downtime needs no DNS name from {app}", "source")
    return result.having(for_the_question=f"{statement} {result.for_the_question}".rstrip())


def _custom_dns(context: Context, assignment: Assignment) -> Iterator[CheckResult]:
    if value_at(assignment.objects.get(CUSTOM_DNS), "data") and CUSTOM_DNS not in copied_by_the_plan(context):
        fix = [
            FileEdit("remove from it the files and IP addresses that are lost with K3s, and add to the phase, before the apps start:"),
            FileEdit(to_copy="- task: copy-custom-dns"),
            FileEdit(to_copy=f"  copies: [{CUSTOM_DNS}]"),
        ]
        what = "no task copies coredns-custom, so Pods on Talos do not resolve its names"
        yield report(context, "custom-dns", (), what, fix, subject=subject_of_the_platform(context.plan))


def _name_of_the_exports(context: Context, repository: str, app: str) -> Iterator[CheckResult]:
    """Pods of both clusters need this name too, so no setting of this computer helps."""
    host = urlsplit(repository.removeprefix("rest:")).hostname or ""
    if _needs_dns(host):
        what = f"the exports are on {host}, which may not resolve while {app} is down"
        fix = FileEdit(f"in `exports` of phases/migration.yaml, replace {host} with {_address_of(context, host) or 'its IP address'}")
        yield report(context, "evening-names", [host], what, fix, subject=f"app/{app}")


def _lost_names(context: Context, uses: dict[str, str], app: str) -> CheckResult:
    names = [f"{host} ({use})" for host, use in uses.items()]
    what = f"this computer needs {listed(names, len(names))} while {app} is down, and has no other DNS server for that"
    fix = [Fix("give this computer a second DNS server, or add to its /etc/hosts until the apps run on Talos:")]
    fix += [FileEdit(to_copy=f"{_address_of(context, host) or 'ADDRESS'} {host}") for host in uses]
    return report(context, "evening-names", uses, what, fix, subject=f"app/{app}")


def _address_of(context: Context, host: str) -> str:
    return min(context.resolve(host), key=lambda address: ":" in address, default="")


def _needs_dns(host: str) -> bool:
    return bool(host) and not is_address(host.strip("[]"))


def _knows(network: HomeNetwork, server: str, host: str) -> bool:
    return network.query(server, _PORT, host, _TIMEOUT).has_address


def _hosts_of_this_computer(context: Context, assignment: Assignment) -> Iterator[tuple[str, str]]:
    """The hosts that `migrate` reaches or looks up in the downtime, each with its use. `move-works-without-the-app` has the API server."""
    plan = context.plan
    if any(node.vm for node in plan.nodes.values()):
        yield proxmox_of(context).http.host, "Proxmox VE"
    for name in sorted(plan.k3s_machines):
        program, *arguments = hosts_of(context).command(machine_of(context, name), "true")
        settings = context.runner([program, "-G", *arguments], _SSH_TIMEOUT).stdout  # this connects to nothing, and reads ~/.ssh/config
        yield from ((host, "ssh") for host in re.findall(r"(?m)^hostname (\S+)", settings))
    for server in file_servers(_volumes(assignment)):
        if context.resolve(server):  # otherwise `data-on-machines-is-in-the-plan` judges it as it will in the downtime
            yield server, "a share"
    for task, words in commands_for_talos(plan.tasks.values()):
        yield from ((urlsplit(url).hostname or "", task.name) for url in _downloads(words))


def _volumes(assignment: Assignment) -> list[Object]:
    volumes = [assignment.objects[key] for key in assignment.index.of_kind("PersistentVolume")]
    for workload in assignment.index.workloads:
        for pods in assignment.pods_of(workload):
            volumes += pods.spec.get("volumes") or ()
    return volumes


def _downloads(command: Words) -> list[str]:
    """The URLs that a command reads. A chart of a repository is downloaded before the downtime."""
    installation = helm.installation(command)
    words = command if installation is None else installation.values_of("--values")
    return re.findall(r"https?://[\w.:@-]+", " ".join(words))
