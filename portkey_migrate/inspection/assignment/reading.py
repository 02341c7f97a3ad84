"""The assignment of K3s' objects as a context sees it: read once, and kept until the context is refreshed."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import NoReturn

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.hints import Fix, Fixes
from portkey_migrate.core.model import App, AppInventory
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import block
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import Assignment, assign
from portkey_migrate.inspection.assignment.objects import CLAIM, read_cluster
from portkey_migrate.systems.kube.clients import KUBECTL


def read_assignment(context: Context, app: App | None = None) -> Assignment:
    """Where each object of K3s belongs. `app`: one that has to be among the apps, even if the plan does not have it."""
    plan = context.plan
    name = "assignment"
    if app is not None and app.name not in plan.apps:
        plan, name = replace(plan, apps={**plan.apps, app.name: app}), f"assignment with {app}"
    return context.remembered(name, lambda: assign(read_cluster(context, "source"), plan, _recorded_objects(context, with_shared=False)))


def require_all_kinds(context: Context) -> None:
    """Raises `Blocked` if K3s has not listed a kind, because an object of it could belong to any app."""
    unread = read_cluster(context, "source").unread
    if forbidden := [kind for kind, why in unread.items() if why == "forbidden"]:
        raise Blocked(f"`migrate` may not list {listed(forbidden)} on K3s", why="apply the roles that `migrate roles` prints")
    for kind, why in unread.items():
        if is_api_of_an_app(kind, context):
            continue
        fix = "start the workload that serves it. Delete its API only if nothing uses it, because deleting a CRD also deletes its objects"
        raise Blocked(f"K3s does not list {kind}: {why}", fix=Fix(fix, KUBECTL.line(context, "source", "", "get", "apiservices,crds")))


def is_api_of_an_app(unread: str, context: Context) -> bool:
    """Whether an app of the plan serves the unread kinds `*.GROUP`. It is silent once it has stopped, and its objects move with its data."""
    if not unread.startswith("*."):
        return False
    assignment = read_assignment(context)
    services = [key for key in assignment.index.of_kind("APIService") if key.name.partition(".")[2] == unread.removeprefix("*.")]
    return bool(services) and all(assignment.places[key].apps for key in services)


def unassigned_objects(context: Context) -> list[str]:
    """The workloads, claims and routes that would end with K3s, as the plan can name them. An app has only those with which its move began.

    A forgotten app has given up its claims and routes, but not a workload that has appeared again.
    """
    require_all_kinds(context)
    assignment, recorded = read_assignment(context), _recorded_objects(context)
    unassigned = set(assignment.unaccounted())
    for name, app in assignment.apps.items():
        if name in recorded:
            unassigned.update(filter(assignment.is_essential, {*app.workloads, *app.routes, *app.claims} - recorded[name]))
        elif context.migration.reached(f"app/{name}", "forgotten"):
            unassigned.update(filter(assignment.is_essential, app.workloads))
    return [str(key) for key in sorted(unassigned)]


def _recorded_objects(context: Context, *, with_shared: bool = True) -> Mapping[str, frozenset[ObjectKey]]:
    """The objects of each app whose move has begun. A move changes references, for example from a route to its Service.

    A shared object would look like the app's own to the apps that have not begun.
    """
    begun = (name for name in context.plan.apps if context.migration.reached(f"app/{name}", "prepared"))
    inventories = {name: context.migration.recorded(f"app/{name}") for name in begun}
    return {
        name: frozenset(_objects_of(inventory)).difference(() if with_shared else map(ObjectKey.parse, inventory.shared))
        for name, inventory in inventories.items()
        if isinstance(inventory, AppInventory)
    }


def _objects_of(inventory: AppInventory) -> Iterator[ObjectKey]:
    """An earlier release has not recorded `owned`."""
    yield from map(ObjectKey.parse, (*inventory.owned, *inventory.shared))
    yield from (ObjectKey(member.kind, member.namespace, member.name) for member in inventory.members)
    yield from (ObjectKey(route.kind, route.namespace, route.name) for route in inventory.routes)
    yield from (ObjectKey(CLAIM, volume.namespace, volume.claim) for volume in inventory.volumes)


def refuse(app: App, what: str, fix: Fixes = "", check: str = "app-is-as-planned") -> NoReturn:
    """The error with which discovery refuses an app that cannot be moved completely."""
    result = block(what, fix, cluster="source")
    raise Blocked(f"{app.name}: {what}", why=result.fix, check=check, result=result)
