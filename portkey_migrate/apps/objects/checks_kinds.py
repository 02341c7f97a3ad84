"""Whether the target can take the objects of an app."""

from __future__ import annotations

from collections.abc import Iterator

from portkey_migrate.apps.platform.shared_deployers import resource_name
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.errors import NotServed
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.kind_names import group_and_kind, is_kubernetes_group
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed


@check(
    real_case="test_shared_kustomization.py::test_apps_of_one_kustomization_move_and_roll_back_in_mixed_order",
    needs_target=False,
    sources="facts/kubernetes#discovery",
)
def kinds_are_served(context: Context) -> CheckResult:
    """The target serves each custom resource that the move creates, in the version in which K3s has it."""
    examples = {name.partition("/")[0]: name for name in reversed(list(_created_objects(context)))}
    custom = sorted(kind for kind in examples if not is_kubernetes_group(group_and_kind(kind)[0]))
    if not context.has_target:
        if context.plan is None or context.plan.all_at_once is None or not custom:
            return skip("the target does not exist yet", cluster="target")
        fix = "let a task of the plan install their definitions on Talos, or add the objects to the app's `leave-behind`"
        return warn(f"the app can start on Talos only if that serves {listed(custom)}", fix, cluster="target")
    problems = {kind: problem for kind in custom if (problem := _problem(kind, context))}
    values = {"value": len(problems), "threshold": 0, "cluster": "target"}
    if problems:
        names = ", ".join(examples[kind] for kind in problems)
        return block("; ".join(problems.values()), f"install what defines it on Talos, or add to the app's `leave-behind`: {names}", **values)
    return ok(f"the target serves {listed(custom)}" if custom else "the move creates no custom resource", **values)


def _created_objects(context: Context) -> Iterator[str]:
    """Those that the move copies, and those of the app that Argo CD syncs."""
    inventory = inventory_of(context)
    yield from inventory.objects
    if inventory.installed or not context.has_target or not context.uses("target", ARGOCD):
        return
    for name in inventory.applications:
        try:
            application = context.get(context.application("target", name)).object
        except NotServed:
            return  # `target-gitops-is-paused` reports it
        yield from (name for name in map(resource_name, value_at(application, "status.resources") or []) if name in inventory.owned)


def _problem(kind: str, context: Context) -> str:
    try:
        served = context.ask("target", "api-versions", kind=kind)["versions"]
    except NotServed as error:
        return error.what
    # Argo CD applies the version that Git names.
    is_copied = any(name.startswith(f"{kind}/") for name in inventory_of(context).objects)
    wanted = context.ask("source", "api-versions", kind=kind)["versions"][0] if is_copied else served[0]
    return "" if wanted in served else f"the target serves {kind} only as {', '.join(served)}, and K3s has it as {wanted}"
