"""The order that `migrate init` prefers for machines and apps. `moves/order` changes it as far as room and data demand."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import pairwise
from typing import Any

from portkey_migrate.apps.workloads.members import replicating_apps
from portkey_migrate.core.model import App, Cluster, Node, Plan
from portkey_migrate.core.model.plan import AllAtOnce
from portkey_migrate.core.sizes import GIB
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.nodes.architectures import Builds
from portkey_migrate.inspection.nodes.k3s_servers import is_server
from portkey_migrate.inspection.nodes.on_talos import label_that_stands_for
from portkey_migrate.inspection.nodes.placement import quantity
from portkey_migrate.inspection.workloads.known_programs import is_critical, is_essential, stage_in_automation
from portkey_migrate.moves.order.max_pods import MOST_PODS
from portkey_migrate.moves.order.needs import Needs
from portkey_migrate.moves.order.obstacles import Remedy
from portkey_migrate.planning.k3s.apps import FoundApp
from portkey_migrate.planning.k3s.local_data import LocalData
from portkey_migrate.planning.k3s.proposed_methods import Proposal
from portkey_migrate.planning.order.first_machine import with_a_free_machine
from portkey_migrate.planning.order.obstacles import with_changes
from portkey_migrate.planning.order.order_patches import with_pod_limit
from portkey_migrate.planning.order.search import Order, Search
from portkey_migrate.traffic.external_dns import policy_of
from portkey_migrate.traffic.tunnels import way_to_the_ingress

SOAK = 48 * 3600.0


def search_for(
    assignment: Assignment,
    apps: Sequence[FoundApp],
    proposals: Mapping[str, Proposal],
    machines: Mapping[str, int],
    builds: Mapping[str, Builds] | None = None,
) -> Search:
    """`machines`: those to convert, each with the id of its VM or 0."""
    methods = {app.name: proposals[app.name].method for app in apps}
    deployers = {app.name: assignment.apps[app.name].deployed_by[:1] or app.name for app in apps}
    turns_by_needs = {app.name: _turn_by_needs(app.name, assignment) for app in apps}

    def risk(app: FoundApp) -> tuple[object, ...]:
        """Passwords and home automation come after the other apps, and tunnels last, because all users can depend on them."""
        method = methods[app.name]
        size = sum(quantity(claim.mount.size) for claim in app.claims)
        turn = turns_by_needs[app.name], is_critical(assignment.apps[app.name], assignment)
        return turn, method == "singleton", method != "stateless", bool(proposals[app.name].databases), bool(app.nodes or app.folders), size, app.name

    by_risk, shared = [app.name for app in sorted(apps, key=risk)], Counter(deployers.values())
    # A Kustomization or Application is paused from the move of its first app until the commit of its last one.
    turns = {deployers[name]: n for n, name in enumerate(by_risk)}
    together = sorted(by_risk, key=lambda name: (turns_by_needs[name], turns[deployers[name]]))
    together = _after_what_they_need(together, _needs_of(apps, turns_by_needs, assignment))
    # The first app shows most if it runs, and has data and users.
    simple = {app.name for app in apps if app.claims and app.hosts and not (app.nodes or app.folders or proposals[app.name].databases)}
    entries = {
        app.name: App(app.name, methods[app.name], (), 0, SOAK, installed=app.installed, while_stopped={"talos": ""} if app.carries_device else {})
        for app in apps
    }
    servers = {ObjectMeta(node).name for node in assignment.index.list("source", "Node") if is_server(node)}
    nodes = {name: Node(name, vm, "controlplane" if name in servers else "worker") for name, vm in machines.items()}
    needs = Needs(assignment, Plan("", "UTC", Cluster("k3s"), Cluster("talos"), nodes, entries, {}, (), {}, "", ""), builds=builds or {})
    gigabytes = {name: sum(pod.requests["memory"] for pod in app.on_k3s) // GIB for name, app in needs.apps.items()}
    small = sorted(by_risk, key=lambda name: (gigabytes[name], name not in simple))
    needed = needed_by_others(assignment)
    first = sorted(small, key=lambda name: (needed[name], not needs.apps[name].on_k3s, methods[name] == "singleton", shared[deployers[name]]))
    tunnels = frozenset(name for name, turn in turns_by_needs.items() if turn > 0)
    return Search(needs, [*machines], together, sorted(first, key=turns_by_needs.__getitem__), tunnels=tunnels)


def _turn_by_needs(app: str, assignment: Assignment) -> int:
    """External Secrets on Talos can log in at a store only once that runs there. A tunnel on Talos needs the routes of all apps.

    So does an external-dns that deletes the records of the hosts that its cluster lacks.
    """
    workloads = assignment.apps[app].workloads
    if any(caller not in assignment.index.workloads for key in workloads for caller in assignment.token_logins.get(key, ())):
        return -1
    return int(way_to_the_ingress(assignment.apps[app], assignment) is not None or policy_of(assignment.programs_of(*workloads)) == "sync")


def _needs_of(apps: Sequence[FoundApp], turns: Mapping[str, int], assignment: Assignment) -> dict[str, set[str]]:
    """The apps that each one follows. None waits for an app of a later turn, such as a tunnel."""
    stages = {app.name: stage_in_automation(assignment.apps[app.name], assignment) for app in apps}
    needs = {}
    for app in apps:
        earlier_stages = (name for name, stage in stages.items() if 0 < stage < stages[app.name])
        needs[app.name] = {name for name in (*app.calls, *earlier_stages) if turns.get(name) == turns[app.name]}
    return needs


def _after_what_they_need(preferred: Sequence[str], needs: Mapping[str, set[str]]) -> list[str]:
    """An app waits for its needs, and does not draw them forward. Of apps that need each other, the preferred one goes first."""
    waiting = dict.fromkeys(preferred)
    ordered = []
    while waiting:
        ordered.append(next((name for name in waiting if needs[name].isdisjoint(waiting)), next(iter(waiting))))
        del waiting[ordered[-1]]
    return ordered


def needed_by_others(assignment: Assignment) -> dict[str, int]:
    """For each app: 2 if the whole home can depend on it, 1 if another app calls it, else 0."""
    called: set[str] = set()
    for workload in assignment.index.workloads:
        for service in assignment.calls_of(workload):
            called |= {*assignment.places[service].apps} - {*assignment.places[workload].apps}
    return {name: 2 if is_essential(app, assignment) else int(name in called) for name, app in assignment.apps.items()}


def nodes_named_by_apps(needs: Needs) -> list[str]:
    """Those for which `node-names` can name another machine."""
    return sorted(set().union(*(needs.nodes_named_by(app) for app in needs.apps if needs.can_rename(app))))


def with_other_names(search: Search) -> Order:
    """If apps select machines that leave K3s only after them, an order may work in which another machine stands for those."""
    order = search.order()
    named = nodes_named_by_apps(replace(search.needs, assumed=frozenset())) if order.stops else []
    labelled = _nodes_selected_by_label(search.needs) if order.stops else set()
    late = [node for node in sorted({*named, *labelled}) if node in order.waves[-1].machines]
    to_one = (dict.fromkeys(late, other) for other in order.machines if other not in late)
    to_previous = {node: previous for previous, node in pairwise(order.machines) if node in late}
    for names in (*to_one, to_previous) if late else ():
        labels: dict[str, dict[str, str]] = {}
        for node in sorted(labelled.intersection(names)):
            labels.setdefault(names[node], {})[label_that_stands_for(node)] = "true"
        found = _with_plan(replace(search, needs=replace(search.needs, labels=labels)), node_names={**search.needs.plan.node_names, **names}).order()
        if _has_fewer_stops(found, order):
            order = found._replace(node_names={node: [other, node] for node, other in names.items() if node in named})
        if not order.stops:
            break
    return order


def _has_fewer_stops(order: Order, other: Order) -> bool:
    """An order that stops at a machine has not tried its apps."""
    return len(order.stops) < len(other.stops) and all(stop.subject.startswith("app/") for stop in order.stops)


def _nodes_selected_by_label(needs: Needs) -> set[str]:
    """The nodes that have the label with which another machine can stand for them, or that will get it."""
    nodes = {name for name, node in needs.k3s_nodes.items() if label_that_stands_for(name) in ObjectMeta(node).labels}
    return nodes.union(*(needs.nodes_named_by(change.name) for change in needs.assumed if change.remedy is Remedy.SELECT_A_LABEL))


def find_order(search: Search, data: Sequence[LocalData], *, all_at_once: bool) -> Order:
    """The order for a plan that converts machines."""
    search = replace(search, needs=replace(search.needs, max_pods=MOST_PODS))
    if all_at_once:
        return with_pod_limit(with_changes(_for_an_evening(search), Search.at_once))
    order = with_changes(search, partial(with_a_free_machine, data=data, find_order=with_other_names))
    if order.stops and not replicating_apps(search.needs.assignment):
        order = order._replace(fits_an_evening=not _for_an_evening(search).at_once().stops)
    return with_pod_limit(order)


def _for_an_evening(search: Search) -> Search:
    return _with_plan(search, all_at_once=AllAtOnce(0, ""))


def _with_plan(search: Search, **changes: Any) -> Search:
    return replace(search, needs=replace(search.needs, plan=replace(search.needs.plan, **changes)))
