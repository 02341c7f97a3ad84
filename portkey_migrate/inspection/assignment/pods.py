"""The app to which a Pod belongs. Neither its namespace nor its workload has to be named after that app."""

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import carries_traffic, interrupted_pods, name_of
from portkey_migrate.core.cluster.workloads import owner_of
from portkey_migrate.core.model import AppInventory
from portkey_migrate.inspection.assignment.assignment import Assignment, Place
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.assignment.reading import read_assignment


def apps_of_pod(context: Context, side: str, pod: Object) -> tuple[str, ...]:
    """The apps of the plan that a Pod runs. A relay, a backup or a Pod of the platform runs none.

    The assignment answers for K3s. The recorded inventories answer for Talos, also while K3s is off.
    """
    if carries_traffic(pod):
        return ()
    if side == "source":
        return place.apps if (place := _place_of(read_assignment(context), pod)) else ()
    return tuple(app for app in context.plan.apps if _runs_moved_app(context, app, pod))


def is_unassigned(context: Context, pod: Object) -> bool:
    """Whether a Pod of K3s runs a workload about which the plan says nothing."""
    place = _place_of(read_assignment(context), pod)
    return place is not None and place.assignment == "unassigned"


def interrupted_apps(context: Context, side: str, node: str) -> list[str]:
    """The apps that are down while a drain moves the Pods of a node, in the order of the plan."""
    down = {app for pod in interrupted_pods(context.list(side, "Pod"), node) for app in apps_of_pod(context, side, pod)}
    return [app for app in context.plan.apps if app in down]


def _place_of(assignment: Assignment, pod: Object) -> Place | None:
    """A Pod that was created or deleted between two lists is found by its owner."""
    namespace, (kind, owner) = ObjectMeta(pod).namespace, owner_of(pod)
    key = assignment.index.find(kind, namespace, owner) or assignment.index.find("Pod", namespace, ObjectMeta(pod).name)
    if key is None:
        return None
    workload = key if key in assignment.index.workloads else assignment.index.top(key)
    return assignment.places[workload] if workload in assignment.index.workloads else None


def _runs_moved_app(context: Context, app: str, pod: Object) -> bool:
    inventory = context.remembered(f"recorded inventory of {app}", lambda: context.migration.recorded(f"app/{app}"))
    if not isinstance(inventory, AppInventory):
        return False
    members = (member for member in inventory.members if member.namespace == ObjectMeta(pod).namespace)
    return any(name_of(pod) in map(name_of, context.pods(member.ref("target"))) for member in members)
