"""The order that `migrate init` prefers for machines and apps. `moves/order` changes it as far as room and data demand."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Any

from portkey_migrate.apps.assignment.assignment import Assignment
from portkey_migrate.apps.nodes.architectures import Builds
from portkey_migrate.apps.nodes.k3s_servers import is_server
from portkey_migrate.apps.nodes.on_talos import named_nodes
from portkey_migrate.apps.nodes.placement import quantity
from portkey_migrate.apps.workloads.essential_programs import is_essential
from portkey_migrate.commands.inspection.apps import FoundApp
from portkey_migrate.core.model import App, Cluster, Node, Plan
from portkey_migrate.core.model.plan import AllAtOnce
from portkey_migrate.core.sizes import GIB
from portkey_migrate.data.discovery import pod_specs
from portkey_migrate.moves.order.needs import Needs
from portkey_migrate.moves.order.search import Order, Search
from portkey_migrate.moves.proposed_methods import Proposal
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
        """Tunnels and other singletons come last, because all users can depend on them."""
        method, size = methods[app.name], sum(quantity(claim.size) for claim in app.claims)
        turn = turns_by_needs[app.name]
        return turn, method == "singleton", method != "stateless", bool(proposals[app.name].databases), bool(app.nodes or app.folders), size, app.name

    by_risk, shared = [app.name for app in sorted(apps, key=risk)], Counter(deployers.values())
    # A Kustomization or Application is paused from the move of its first app until the commit of its last one.
    turns = {deployers[name]: n for n, name in enumerate(by_risk)}
    together = sorted(by_risk, key=lambda name: (turns_by_needs[name], turns[deployers[name]]))
    # The first app shows most if it runs, and has data and users.
    simple = {app.name for app in apps if app.claims and app.hosts and not (app.nodes or app.folders or proposals[app.name].databases)}
    entries = {
        app.name: App(app.name, methods[app.name], (), 0, SOAK, installed=app.installed, while_stopped={"talos": ""} if app.carries_device else {})
        for app in apps
    }
    servers = {node["metadata"]["name"] for node in assignment.index.list("source", "Node") if is_server(node)}
    nodes = {name: Node(name, vm, "controlplane" if name in servers else "worker") for name, vm in machines.items()}
    needs = Needs(assignment, Plan("", "UTC", Cluster("k3s"), Cluster("talos"), nodes, entries, {}, (), {}, "", ""), builds=builds or {})
    gigabytes = {name: sum(pod.requests["memory"] for pod in app.on_k3s) // GIB for name, app in needs.apps.items()}
    small = sorted(by_risk, key=lambda name: (gigabytes[name], name not in simple))
    needed = needed_by_others(assignment)
    first = sorted(small, key=lambda name: (needed[name], not needs.apps[name].on_k3s, methods[name] == "singleton", shared[deployers[name]]))
    return Search(needs, [*machines], together, sorted(first, key=turns_by_needs.__getitem__))


def _turn_by_needs(app: str, assignment: Assignment) -> int:
    """External Secrets on Talos can log in at a store only once that runs there. A tunnel on Talos needs the routes of all apps."""
    workloads = assignment.apps[app].workloads
    if any(caller not in assignment.index.workloads for key in workloads for caller in assignment.token_logins.get(key, ())):
        return -1
    return int(way_to_the_ingress(assignment.apps[app], assignment) is not None)


def needed_by_others(assignment: Assignment) -> dict[str, int]:
    """For each app: 2 if the whole home can depend on it, 1 if another app calls it, else 0."""
    called: set[str] = set()
    for workload in assignment.index.workloads:
        for service in assignment.calls_of(workload):
            called |= {*assignment.places[service].apps} - {*assignment.places[workload].apps}
    return {name: 2 if is_essential(app, assignment) else int(name in called) for name, app in assignment.apps.items()}


def nodes_named_by_apps(needs: Needs) -> list[str]:
    apps = (app for name, app in needs.assignment.apps.items() if needs.can_rename(name))
    return sorted({node for app in apps for spec in pod_specs(needs.assignment, app) for node in named_nodes(spec)} & needs.k3s.keys())


def with_other_names(search: Search) -> Order:
    """If apps name machines that leave K3s only after them, an order may work in which another machine stands for those."""
    order = search.order()
    late = [node for node in nodes_named_by_apps(search.needs) if order.obstacle and node in order.waves[-1].machines]
    to_one = (dict.fromkeys(late, other) for other in order.machines if other not in late)
    to_previous = {node: previous for previous, node in pairwise(order.machines) if node in late}
    for names in (*to_one, to_previous) if late else ():
        if not (found := _with_plan(search, node_names=names).order()).obstacle:
            return found._replace(node_names={node: [other, node] for node, other in names.items()})
    return order


def at_once(search: Search) -> Order:
    return _with_plan(search, all_at_once=AllAtOnce(0, "")).at_once()


def _with_plan(search: Search, **changes: Any) -> Search:
    return replace(search, needs=replace(search.needs, plan=replace(search.needs.plan, **changes)))
