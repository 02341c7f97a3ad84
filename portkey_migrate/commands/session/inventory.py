"""What `migrate inventory` says about K3s: its apps, objects, volumes and hosts. It has names only, and no content of any object."""

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from portkey_migrate.apps.platform.seed import objects_of
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Plan, Task
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.kind_names import group_and_kind
from portkey_migrate.data.discovery import list_mounts
from portkey_migrate.inspection.assignment.assignment import Assignment, Place
from portkey_migrate.inspection.assignment.objects import ClusterObjects, read_cluster
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.routes import ROUTE_KINDS, rules_of
from portkey_migrate.inspection.platform.fates import Fate, Fates
from portkey_migrate.inspection.platform.planned_copy import terms_of
from portkey_migrate.moves.readiness.look_ahead import LookAhead
from portkey_migrate.moves.subjects.subjects import Subjects


def read(subjects: Subjects, undecided: Sequence[str]) -> dict[str, Any]:
    """The content of the document for a running K3s."""
    context = subjects.phase_context("K3s")
    assignment = read_assignment(context)
    blockers = {name: [(record.check, record.result.message) for record in records] for name, records in LookAhead(subjects).blockers().items()}
    copied = set[ObjectKey]()
    for task in subjects.plan.tasks.values():
        with suppress(Unreachable):  # the assignment names a kind that cannot be listed
            copied.update(objects_of(task, context))
    on_talos = read_cluster(context, "target") if context.has_target else None
    return overview(assignment, subjects.plan, blockers, undecided, copied, on_talos)


def overview(
    assignment: Assignment,
    plan: Plan,
    blockers: Mapping[str, Sequence[tuple[str, str]]],
    undecided: Sequence[str] = (),
    copied: Collection[ObjectKey] = (),
    on_talos: ClusterObjects | None = None,
) -> dict[str, Any]:
    """The content of the document.

    `blockers`: for each app, the id and the message of each check that blocks it. `undecided`: the paths of the plan's open decisions.
    `copied`: the objects that its tasks copy.
    """
    open_keys = {name: [path.removeprefix(f"apps.{name}.") for path in undecided if path.startswith(f"apps.{name}.")] for name in plan.apps}
    # A stand-in for an open decision can be what a check refuses.
    blockers = {name: found for name, found in blockers.items() if not open_keys[name]}
    apps = [
        {
            "name": name,
            "method": plan.apps[name].method,
            "namespaces": list(app.namespaces) or sorted({key.namespace for key in app.named}),
            "deployedBy": [str(key) for key in app.deployed_by],
            "blockedBy": [{"check": check, "message": message} for check, message in blockers.get(name, ())],
            "undecided": open_keys[name],
        }
        for name, app in assignment.apps.items()
    ]
    terms = terms_of(plan, on_talos or ClusterObjects.from_manifests(()))
    found = Fates(assignment, replace(terms, tasks=[*terms.tasks, Task("", "", copies=tuple(map(str, copied)))]))
    fates = {key: found.of(key) for key in assignment.objects}
    copied = {key for key, fate in fates.items() if fate.way == "copied"}
    return {
        "apps": apps,
        "components": [{"name": one.name, "fate": fates[one.workloads[0]].way, "workloads": [*map(str, one.workloads)]} for one in found.components],
        "objects": [_object(key, place, fates[key], assignment) for key, place in _places(assignment, copied).items()],
        "volumes": [mount.data() for mount in list_mounts(assignment, plan)],
        "hosts": _hosts(assignment),
        "unread": dict(assignment.unread),
        "undecided": list(undecided),
    }


def _places(assignment: Assignment, copied: Collection[ObjectKey]) -> dict[ObjectKey, Place]:
    """A setting that nothing uses is shown as platform if a task copies it, because `unassigned` and `left-behind` say that it stays."""
    settings = (
        key for key in (*assignment.keys("unassigned"), *assignment.keys("left-behind")) if key in copied and not assignment.is_essential(key)
    )
    return {**assignment.places, **dict.fromkeys(settings, Place("platform"))}


def _object(key: ObjectKey, place: Place, fate: Fate, assignment: Assignment) -> dict[str, Any]:
    (group, kind), index = group_and_kind(key.kind), assignment.index
    role = "workload" if key in index.workloads else "route" if key.kind in ROUTE_KINDS else "claim"
    details = {
        "role": role if assignment.is_essential(key) else "",
        "fate": fate.way,
        "reason": fate.reason,
        "product": place.reason,
        "owner": str(index.owners.get(key, "")),
    }
    described = {"group": group, "kind": kind, "namespace": key.namespace, "name": key.name, "assignment": place.assignment, "apps": list(place.apps)}
    return described | {name: value for name, value in details.items() if value}


def _hosts(assignment: Assignment) -> list[dict[str, Any]]:
    """Each path of each route. A route that several apps share leads to some of them on each path."""
    hosts = []
    for key in assignment.index.of_kind(*ROUTE_KINDS):
        apps = assignment.places[key].apps
        for rule in rules_of(key, assignment.objects):
            services = (assignment.places.get(backend.service) for backend in rule.backends)
            served = sorted({app for service in services if service for app in service.apps if app in apps}) or list(apps)
            hosts.append({"host": rule.host, "path": rule.path, "apps": served, "route": str(key)})
    return sorted(hosts, key=lambda host: (host["host"], host["path"], host["route"]))
