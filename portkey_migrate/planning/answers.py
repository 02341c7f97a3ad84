"""What an owner has decided in a plan, as far as a new proposal depends on it."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from portkey_migrate.core.model import App, Plan
from portkey_migrate.data.discovery import list_mounts
from portkey_migrate.inspection.assignment.assignment import Assignment, assign, objects_named, propose
from portkey_migrate.inspection.assignment.objects import ClusterObjects
from portkey_migrate.inspection.assignment.selection import selectors_by_name
from portkey_migrate.planning.k3s.apps import describe_apps
from portkey_migrate.planning.order.search import Search


class Choices(NamedTuple):
    """The edits that a proposal follows. They are stored with it, because it no longer differs from them afterwards."""

    own_apps: Sequence[str] = ()  # the owner has selected their workloads
    removed_apps: Sequence[str] = ()
    workers: Sequence[str] = ()  # the owner has made them workers
    order: Sequence[str] = ()  # of the subjects, if the owner has changed it


@dataclass(frozen=True)
class Answers:
    """`plan` has only those patches and names of nodes that `init` has not written, because it has to find its own again."""

    plan: Plan
    choices: Choices

    def assignment(self, cluster: ClusterObjects) -> Assignment:
        """The owner's apps, and those that `init` finds beside them. An app that selects nothing, or only what is left behind, is left out."""
        proposed = propose(cluster)
        leaves_objects = self.plan.leave_behind or any(app.objects_left_behind for app in self.plan.apps.values())
        if not (self.choices.own_apps or self.choices.removed_apps or leaves_objects):
            return proposed
        planned = assign(cluster, self.plan)
        # `select` wins over `leave-behind`, so it must not name these again.
        left = set(objects_named(proposed.index, self.plan.leave_behind.get("objects", ())))
        apps = {}
        for found in describe_apps(proposed, list_mounts(proposed, None), self.plan.source.products.get("gitops", "")):
            keys = set(found.workloads or proposed.apps[found.name].named)
            if keys <= left:
                continue
            select = selectors_by_name(keys - left) if keys & left else found.select
            places = [planned.places[key].assignment for key in keys]
            if found.name in self.plan.apps:
                apps[found.name] = replace(self.plan.apps[found.name], select=select)
            elif found.name not in self.choices.removed_apps and not {"app", "shared", "left-behind"}.intersection(places):
                apps[found.name] = App(found.name, "", (), 0, 0, select=select)
        apps |= {name: app for name, app in self.plan.apps.items() if name in self.choices.own_apps}
        assignment = assign(cluster, replace(self.plan, apps=apps))
        present = {name: app for name, app in apps.items() if not left.issuperset(assignment.apps[name].workloads or assignment.apps[name].named)}
        return assignment if present == apps else assign(cluster, replace(self.plan, apps=present))

    def search(self, search: Search) -> Search:
        """The search with the owner's ways for volumes, disks, patches, roles and new VMs. It prefers the owner's order."""
        proposed = search.needs.plan
        apps = {name: self.plan.apps.get(name, app) for name, app in proposed.apps.items()}
        nodes = {name: replace(self.plan.nodes.get(name, node), becomes=node.becomes) for name, node in proposed.nodes.items()}
        new = {name: node for name, node in self.plan.nodes.items() if node.new is not None and nodes}
        workers = {*self.choices.workers, *(name for name, node in new.items() if node.becomes == "worker")}
        nodes |= new
        plan = replace(proposed, apps=apps, nodes=nodes, leave_behind=self.plan.leave_behind, node_names=self.plan.node_names, home=self.plan.home)
        return replace(
            search,
            needs=replace(search.needs, plan=plan, workers=frozenset(workers)),
            new_machines=[*new],
            machines=self._in_turn("node", search.machines),
            apps=self._in_turn("app", search.apps),
            first_apps=self._in_turn("app", search.first_apps),
        )

    def _in_turn(self, kind: str, names: Sequence[str]) -> list[str]:
        """A new name keeps its place."""
        planned = [name for name in names if f"{kind}/{name}" in self.choices.order]
        in_turn = iter(sorted(planned, key=lambda name: self.choices.order.index(f"{kind}/{name}")))
        return [next(in_turn) if name in planned else name for name in names]
