"""Whether Services keep their addresses if everything moves at once. Talos does not exist before the downtime, so the plan has to show it."""

from collections.abc import Iterator
from typing import NamedTuple

from portkey_migrate.apps.platform.installed import commands_for_talos
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.load_balancer_classes import private_class
from portkey_migrate.core.findings import report
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Plan, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import TCP
from portkey_migrate.core.model.results import CheckResult, block, skip
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.route_addresses import published_addresses
from portkey_migrate.systems import cilium, helm
from portkey_migrate.systems.talos.documents import documents_of
from portkey_migrate.traffic.addresses import pools
from portkey_migrate.traffic.addresses.closed_ports import arriving_services, closed_ports
from portkey_migrate.traffic.network_needs import counted

_LOSS = "addresses"
#: A Service at the address of a node would take the connections to these.
_PORTS_OF_TALOS = {"6443/TCP": "the API server", "50000/TCP": "the Talos API", "50001/TCP": "Talos' trustd"}


class _Ending(NamedTuple):
    """An address that a Service does not have on Talos."""

    service: ObjectKey
    address: str
    remedy: str


@check(
    real_case="test_evening_with_dns.py::test_home_keeps_its_writes_and_its_dns_records_although_a_configuration_is_lost",
    reads=("source",),
    sources="facts/cilium#addresses-of-the-nodes, facts/cilium#the-range-of-node-ports",
)
def addresses_are_kept(context: Context) -> CheckResult:
    """In an all-at-once migration, the ingress and every other Service have the same IP addresses on Talos, and Cilium opens their ports."""
    plan = context.plan
    if not context.talos_comes_in_the_downtime or not plan.k3s_machines:
        return skip("no downtime of an all-at-once migration is ahead", cluster="source")
    assignment = read_assignment(context)
    problems = [*_shared_ports(assignment), *_excluded_machines(plan)] if cilium.serves_at_nodes(plan) else []
    by_subject = grouped((_subject(ending.service, assignment, plan), ending) for ending in _endings(assignment, plan))
    for subject, endings in by_subject.items():
        names = [f"{ending.address} (Service {_name(ending.service)})" for ending in endings]
        what = f"Talos will not answer at {listed(names, len(names))}, so DNS records, port forwardings and clients need another IP address"
        for name in sorted({private_class(assignment.objects[ending.service]) for ending in endings} - {""}):
            what += f". The loadBalancerClass {name} stays, so only its controller on Talos can assign a new IP address"
        remedies = dict.fromkeys(ending.remedy for ending in endings if ending.remedy)
        problems.append(report(context, _LOSS, [_name(ending.service) for ending in endings], what, remedies, subject=subject))
    problems += closed_ports(context, assignment, lambda holder: _subject(holder, assignment, plan))
    return counted(problems, "each Service keeps its IP addresses", "source")


def ending_addresses(context: Context) -> set[str]:
    """The addresses that a Service has on K3s, and will not have on Talos."""
    return {ending.address for ending in _endings(read_assignment(context), context.plan)}


def subject_of_the_platform(plan: Plan) -> str:
    """The plan accepts a loss that belongs to no app for its first machine."""
    return next(f"node/{name}" for name in plan.nodes if name in plan.k3s_machines)


def _subject(service: ObjectKey, assignment: Assignment, plan: Plan) -> str:
    apps = assignment.places[service].apps
    return f"app/{apps[0]}" if apps else subject_of_the_platform(plan)


def _name(service: ObjectKey) -> str:
    return f"{service.namespace}/{service.name}"


def _endings(assignment: Assignment, plan: Plan) -> Iterator[_Ending]:
    of_machines = pools.addresses_of_machines(assignment, plan.k3s_machines)
    at_nodes = cilium.serves_at_nodes(plan)
    planned = [] if at_nodes else pools.planned_pools(plan.tasks.values(), plan)
    for key in arriving_services(assignment):
        published = published_addresses(assignment.objects[key])
        external = pools.external_ips(assignment.objects[key])
        kept = set(of_machines.intersection(published) if at_nodes else ())
        if assignment.places[key].apps or not _drops_external_ips(key, plan):
            kept.update(of_machines.intersection(external))
        if planned and moves_with_its_app(key, assignment, {name for name, app in plan.apps.items() if app.installed}):
            kept.update(published)
        kept.update(address for address in published if any(pool.is_reserved(key, address) for pool in planned))
        for address in dict.fromkeys((*published, *external)):
            if address in kept:
                continue
            remedy = f"on K3s, give {_name(key)} one IP address of its own, from a pool or a node, and point its clients there"
            if private_class(assignment.objects[key]):
                remedy = ""  # each other address would open it to the network
            elif address in of_machines:
                remedy = f"let {_name(key)} have `externalIPs: [{address}]` on K3s, and no task that overrides them"
            elif planned and not assignment.places[key].apps:
                remedy = f"reserve {address} for {_name(key)} in talos/load-balancer.yaml, as in docs/guides/dns-and-addresses.md"
            yield _Ending(key, address, remedy)


def moves_with_its_app(service: ObjectKey, assignment: Assignment, installed: set[str]) -> bool:
    """Whether the move of an app gives a Service its address from a pool. `installed`: the apps that have their own Services on Talos."""
    apps = (assignment.apps[name] for name in assignment.places[service].apps if name not in installed)
    return any(pools.can_move(service, app.owned, assignment) for app in apps)


def _drops_external_ips(service: ObjectKey, plan: Plan) -> bool:
    """Whether a chart in the namespace of a Service is installed without the `externalIPs` that it has on K3s."""
    for installation in helm.installations(words for _, words in commands_for_talos(plan.tasks.values())):
        removed = (path for path, value in installation.overrides.items() if not value)
        if installation.key.namespace == service.namespace and any(path.endswith("externalIPs") for path in removed):
            return True
    return False


def _shared_ports(assignment: Assignment) -> Iterator[CheckResult]:
    """ServiceLB lets the second Service with a port wait. Cilium gives both the addresses, and either can get the connections."""
    holders = dict(_PORTS_OF_TALOS)
    balanced = [key for key in arriving_services(assignment) if value_at(assignment.objects[key], "spec.type") == "LoadBalancer"]
    balanced = [key for key in balanced if not private_class(assignment.objects[key])]
    for key in sorted(balanced, key=lambda key: not published_addresses(assignment.objects[key])):
        name = f"Service {_name(key)}"
        for port in value_at(assignment.objects[key], "spec.ports") or ():
            number = f"{port['port']}/{port.get('protocol') or TCP}"
            if holders.setdefault(number, name) != name:
                what = f"on Talos, {name} could take port {number} of the nodes from {holders[number]}"
                yield block(what, f"in the manifest of {name}, change that port, or the type to NodePort")


def _excluded_machines(plan: Plan) -> Iterator[CheckResult]:
    """`migrate` removes the label only from the configurations that it generates."""
    for node in plan.nodes.values():
        if node.config and cilium.NO_LOAD_BALANCER in str(documents_of(node, plan)):
            yield block(f"no Service would get the IP address of {node.name}", f"remove the label {cilium.NO_LOAD_BALANCER} from {node.config}")
