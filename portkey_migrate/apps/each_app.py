"""Lets a task run a check of apps for each app of the plan."""

from dataclasses import replace
from functools import wraps

from portkey_migrate.core.checks import CheckFunction
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.model.results import CheckResult, skip, worst_of


def expected_apps(context: Context) -> dict[str, AppInventory]:
    """The inventory of each app of the plan. `plan-can-finish` reports the apps that cannot be read."""
    found = {}
    for name in context.plan.apps:
        try:
            inventory = context.migration.recorded(f"app/{name}") or context.migration.expected(f"app/{name}")
        except Blocked:
            continue
        if isinstance(inventory, AppInventory):
            found[name] = inventory
    return found


def of_each_app(function: CheckFunction) -> CheckFunction:
    """The check looks at its subject if that is an app, and otherwise at all apps."""

    @wraps(function)
    def run(context: Context) -> CheckResult:
        if context.app is not None:
            return function(context)
        results = []
        for name, inventory in expected_apps(context).items():
            results.append(function(replace(context, subject=f"app/{name}", app=context.plan.apps[name], inventory=inventory)))
        return worst_of(results, skip("the plan has no app"))

    return run
