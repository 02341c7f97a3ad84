"""A Kustomization, HelmRelease or Application can deploy several apps. On the target it stays paused until all of them are committed."""

from collections.abc import Iterable, Mapping
from typing import Any

from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.cluster.workloads import WORKLOADS
from portkey_migrate.core.model import AppInventory, Fields, Ref
from portkey_migrate.core.model.kind_names import kind_name

_DEPLOYERS = ("Kustomization", "HelmRelease", "Application", "ApplicationSet")


def objects_of(inventory: AppInventory) -> set[str]:
    """Everything that the move of an app brings to the target, as "KIND/namespace/name"."""
    members = (f"{member.kind}/{member.namespace}/{member.name}" for member in inventory.members)
    return {*inventory.owned, *inventory.shared, *inventory.deployed_by, *inventory.objects, *members}


def resource_name(resource: Mapping[str, Any]) -> str:
    """An entry of an Application's `status.resources`, as "KIND/namespace/name"."""
    return f"{kind_name(resource.get('group') or '', resource['kind'])}/{resource.get('namespace', '')}/{resource['name']}"


def others_among(deployed: Iterable[str], inventory: AppInventory) -> tuple[str, ...]:
    """Those of the deployed objects that are not the app's, and that would run or act if the target got them."""
    own = objects_of(inventory)
    kinds = {name: name.partition("/")[0] for name in deployed if name not in own}
    return tuple(sorted(name for name, kind in kinds.items() if kind in (*WORKLOADS, *_DEPLOYERS) or "." in kind))


def recorded_policies(context: Context) -> dict[str, Fields]:
    """The automatic sync that shared Applications had on K3s before a move paused them, by "KIND/namespace/name"."""
    policies: dict[str, Fields] = {}
    for inventory in reversed(begun_apps(context, "prepared")):
        policies |= {shared.name: shared.automated for shared in inventory.shared_deployers if shared.automated is not None}
    return policies


def waiting_for(context: Context, deployer: Ref, resuming_step: str, name_on_source: str = "") -> list[str]:
    """The objects of a deployer that are in no app, or whose apps are not committed or are being rolled back. Without any, it may resume."""
    on_source = context.names("source").argocd_namespace if deployer.kind == "Application" else deployer.namespace
    shared = context.inventory.shared_deployer(deployer.kind, on_source, name_on_source or deployer.name) if context.inventory is not None else None
    if shared is None or (context.inventory is not None and context.inventory.installed):  # Talos runs the rest of its chart already
        return []
    # Apps that are committed side by side would each wait for the other.
    committing = context.migration.other_users(deployer, resuming_step)
    # An agent that the plan carries, such as the log shipper in the chart of Loki, may run on both clusters. It arrives when its deployer resumes.
    waiting = {name for name in shared.others if not (name.startswith("DaemonSet/") and name.rpartition("/")[2] in context.plan.carried_components)}
    for subject in (f"app/{name}" for name in context.plan.apps):
        if (subject in committing or context.migration.reached(subject, "committed")) and not context.migration.has_open_rollback(subject):
            inventory = context.migration.recorded(subject)
            waiting -= objects_of(inventory) if isinstance(inventory, AppInventory) else set()
    return sorted(waiting)
