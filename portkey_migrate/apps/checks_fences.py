"""Checks that the fence of an app exists and blocks only that app, and that no other fence blocks it."""

from __future__ import annotations

from portkey_migrate.apps.apps_neighbours import neighbours
from portkey_migrate.apps.fence_policy import BINDING, POLICY
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import FENCE, MADE_BY_FIELD, is_of_migrate, of_app
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.inventory import BY_QUOTA
from portkey_migrate.core.model.results import CheckResult, block, ok, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed


@check(scenario="fence-deleted", when="between", sources="facts/kubernetes#admission-policies")
def fences_are_in_place(context: Context) -> CheckResult:
    """The admission policies that the preparation has created exist, with their bindings."""
    made = [change.ref for change in context.changes.values() if change.ref.kind in (POLICY, BINDING)]
    missing = [str(ref) for ref in dict.fromkeys(made) if context.get(ref).object is None]
    values = {"value": len(missing), "threshold": 0, "cluster": "both"}
    if missing:
        again = f"migrate rollback {context.subject.replace('/', ' ')} --to planned"
        return block(f"somebody has deleted {listed(missing)}, so the app has to be prepared again", again, **values)
    return ok("no part of a fence was deleted", **values)


@check(
    needs_target=False,
    scenario="namespace-fenced",
    sources="facts/kubernetes#quota-of-zero-pods, facts/kubernetes#admission-policies",
)
def fence_blocks_only_its_app(context: Context) -> CheckResult:
    """Where Pod starts are blocked by a quota, which applies to a whole namespace, that namespace has only one app."""
    inventory = inventory_of(context)
    quotas = [
        f"{namespace}/{quota['metadata']['name']} on the {side}"
        for side in context.sides
        for namespace in inventory.namespaces
        if inventory.own_name
        for quota in context.list(side, "ResourceQuota", namespace)
        if is_of_migrate(name := quota["metadata"]["name"], FENCE) and name != of_app(FENCE, inventory.own_name) and value_at(quota, MADE_BY_FIELD)
    ]
    if quotas:
        what = f"ResourceQuota {listed(quotas)} belongs to the move of another app, and blocks the Pods of this app too"
        return block(what, "roll that app back first: migrate rollback app NAME --to planned", value=len(quotas), threshold=0, cluster="both")
    runs_on_both = context.app is not None and context.app.method == "stateless"
    if runs_on_both or inventory.fence("source") != BY_QUOTA:
        return ok("no quota blocks Pod starts on K3s", value=0, threshold=0, cluster="both")
    # The role of an earlier release can list only these kinds.
    found = neighbours(context, inventory) if inventory.own_name else neighbours(context, inventory, ("Deployment", "StatefulSet"))
    blocked = [str(neighbour) for neighbour in found]
    values = {"value": len(blocked), "threshold": 0, "cluster": "source"}
    if not blocked:
        return ok(f"only the app runs in {listed(inventory.namespaces)}", **values)
    if not inventory.own_name:
        again = f"prepare the app again: migrate rollback {context.subject.replace('/', ' ')} --to planned"
        return warn(f"an earlier release has prepared the app, and its quota will also block the Pods of {listed(blocked)}", again, **values)
    fix = "upgrade K3s to 1.30 or newer, or make these workloads members of the app"
    return block(f"K3s is older than 1.30, so a quota has to block Pod starts, and it would also block {listed(blocked)}", fix, **values)
