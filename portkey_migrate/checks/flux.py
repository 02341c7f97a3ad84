"""Checks of Flux: whether it stays paused, and what it would change when it is resumed."""

from __future__ import annotations

from portkey_migrate.checks import check
from portkey_migrate.checks.app import inventory_of
from portkey_migrate.model import Ref, contains, value_at
from portkey_migrate.results import CheckResult, block, ok
from portkey_migrate.systems.context import Context
from portkey_migrate.systems.names import FLUX, MADE_BY_FIELD
from portkey_migrate.systems.workloads import REPLICAS

_SUSPEND = "spec.suspend"


@check(scenario="flux-resumes-itself", when="moving", sources="facts/flux#suspending")
def flux_stays_paused(context: Context) -> CheckResult:
    """The app's Kustomization and HelmReleases are suspended, and Git does not resume them."""
    inventory = inventory_of(context)
    names = inventory.deployed_by
    for side in ("source",) if inventory.installed else ("source", "target"):  # the target's own platform deploys an installed app
        for name in names if context.uses(side, FLUX) and side in context.sides else ():
            kind, namespace, short = name.split("/")
            step = context.changes.get(f"suspend-flux:{side}/{kind}/{short}")
            if side == "source" and (step is None or context.rolling_back):
                continue  # not paused by this move, or resumed by an operator who follows the rollback runbook
            found = context.get(Ref(side, kind, namespace, short)).object
            if found is None and context.rolling_back:
                continue  # what was deleted cannot start the app again
            if value_at(found, _SUSPEND) is not True:
                return block(f"{kind} {short} on the {side} is not suspended any more", value=value_at(found, _SUSPEND), threshold=True, cluster=side)
            if step is not None and step.before is not None and step.before[_SUSPEND] is False:
                # Without the line in Git, the field does not exist.
                fix = f"commit: remove `suspend: false` from {kind} {short}"
                return block(f"Git sets `suspend: false` for {kind} {short}, so Flux would resume it", fix, cluster=side)
    return ok(f"{', '.join(names)} stay suspended" if names else "Flux does not deploy the app", cluster="both")


@check(scenario="drift-on-release", when="between", reads=("target",), sources="facts/flux#drift, facts/flux#suspending")
def flux_can_resume(context: Context) -> CheckResult:
    """Git does not suspend the app on the target, and Flux would revert no change that somebody has made there."""
    for name in inventory_of(context).deployed_by:
        kind, namespace, short = name.split("/")
        found = context.get(Ref("target", kind, namespace, short)).object
        if value_at(found, _SUSPEND) and not value_at(found, MADE_BY_FIELD):
            return block(f"Git suspends {kind} {short} on the target", f"commit: remove `suspend: true` from {kind} {short}", cluster="target")
    changed = []
    for step, change in context.changes.items():
        if step.startswith("object:target/") and change.before is None:
            content = {path: value for path, value in change.sent_only.items() if path not in (REPLICAS, _SUSPEND)}
            if not contains(context.get(change.ref).object, content):
                changed.append(f"{change.ref.kind} {change.ref.name}")
    values = {"value": len(changed), "threshold": 0, "cluster": "target"}
    if changed:
        return block(f"Flux would change {', '.join(changed)}", "commit the wanted values, or undo the change on the target", **values)
    return ok("no object differs from the one that was copied", **values)
