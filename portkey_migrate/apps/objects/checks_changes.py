"""Checks that nobody has changed an app on K3s since it was prepared. Talos would start it without that change."""

from __future__ import annotations

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model.results import CheckResult, block, ok, skip
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed


@check(real_case="test_arrival.py::test_apps_arrive_as_they_ran", when="between", needs_target=False, sources="facts/kubernetes#copied-objects")
def objects_are_as_prepared(context: Context) -> CheckResult:
    """No object of the app was added, changed or deleted on K3s since it was prepared, unless Talos has the same change."""
    inventory = inventory_of(context)
    if not inventory.versions:
        return skip("Talos has the app from elsewhere" if inventory.installed else "the preparation has not recorded the versions of the objects")
    changes = context.changed_objects()
    values = {"value": len(changes), "threshold": 0, "cluster": "both"}
    if changes:
        again = f"prepare it again: migrate rollback {context.subject.replace('/', ' ')} --to planned"
        return block(f"on K3s, since the app was prepared: {listed(changes)}", again, **values)
    return ok(f"{len(inventory.versions)} objects are as they were prepared", **values)
