"""Whether the plan can finish: each of its apps can move, and everything else on K3s is accounted for."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import chain

from portkey_migrate.apps.gitops.argocd.applications import applications_of_apps
from portkey_migrate.apps.gitops.argocd.copies import COPY_APPLICATIONS
from portkey_migrate.apps.objects.health import health_of_app, health_of_the_platform
from portkey_migrate.apps.platform.identity import clusters_are_different
from portkey_migrate.apps.platform.later_settings import settings_that_would_end
from portkey_migrate.core.checks import CheckDefinition, check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import ARGOCD
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix, file_lines
from portkey_migrate.core.leaving_behind import lines_to_leave
from portkey_migrate.core.model import AppInventory, Plan
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.results import CheckResult, block, ok, skip, unknown, warn, worst_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.assignment.selection import selectors_by_name
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.platform.provided import task_for_method, tasks_before
from portkey_migrate.machines.k3s.local_data import claims_on_machines, data_on_machines_is_in_the_plan
from portkey_migrate.moves.checks.last_comparison import missing_on_talos
from portkey_migrate.moves.order.proof import prove

_SHOWN = 8
_SOURCES = "facts/k3s#the-last-server"
_CASE = "test_whole_plan.py::test_no_machine_is_converted_for_a_plan_that_cannot_finish"


@check(real_case=_CASE, reads=("source",), sources=_SOURCES, causes=("unassigned",))
def everything_is_assigned(context: Context) -> CheckResult:
    """Every object on K3s moves to Talos, or stays behind for a reason. Talos has the newest keys and settings, and all are healthy."""
    return _judge_assignment(context)


def _judge_assignment(context: Context, judged_elsewhere: Collection[str] = ()) -> CheckResult:
    """The result of `everything-is-assigned`, without the objects that another check on the same screen names."""
    result = _unassigned(context, judged_elsewhere)
    if not result.passes:
        return result
    if not context.can_ask_talos:
        return worst_of([*missing_on_talos(context)], result)
    results = [*missing_on_talos(context), *settings_that_would_end(context), health_of_the_platform(context)]
    for subject in (f"app/{name}" for name in context.plan.apps):
        inventory = context.migration.recorded(subject) if context.migration.reached(subject, "routed") else None
        results += [health_of_app(subject, inventory, context)] if isinstance(inventory, AppInventory) else []
    return worst_of([found for found in results if found.verdict != "ok"], result)


def _unassigned(context: Context, judged_elsewhere: Collection[str]) -> CheckResult:
    try:
        found = context.migration.unassigned()
    except Blocked as error:
        return unknown(error.what, error.advice, cluster="source")
    if unassigned := [name for name in found if name not in judged_elsewhere]:
        advice = Fix("add each to an app in phases/apps.yaml. To give them up, add to phases/migration.yaml:")
        fix = [*_entries_for_routes(context, unassigned), advice, *lines_to_leave(context.plan, {"objects": unassigned})]
        what = f"these belong to no app, so they would be lost when K3s is decommissioned: {listed(unassigned, _SHOWN)}"
        return block(what, fix, value=len(unassigned), threshold=0, cluster="source")
    if found:
        return skip(f"{data_on_machines_is_in_the_plan.id} lists the PVCs that belong to no app", cluster="source")
    return ok("every workload, PVC and route on K3s is accounted for", value=0, threshold=0, cluster="source")


@check(real_case=_CASE, reads=("source",), sources=_SOURCES, settled_by=("drain", "time"), causes=("order",))
def plan_can_finish(context: Context) -> CheckResult:
    """Before the first node leaves K3s: no app or node is refused, the order works to its end, and the plan names all that is lost with K3s."""
    plan = context.plan
    if context.node is not None and context.node.new is not None:
        return skip("a new node takes nothing from K3s", cluster="source")
    if any(context.migration.reached(f"node/{name}", "detached") for name in plan.k3s_machines):
        return skip("a node has already left K3s", cluster="source")
    if refused := context.migration.ahead().stranded():
        apps = listed([f"{name} ({result.message})" for name, result in refused.items()], _SHOWN)
        what = f"the plan cannot finish, because these apps cannot move: {apps}"
        refusal = block(what, Fix(to_copy="migrate preflight"), value=len(refused), threshold=0, cluster="source")
        return refusal.caused_by(*chain.from_iterable(result.causes for result in refused.values()))
    order = prove(context)
    data = [] if plan.moves_at_once else [data_on_machines_is_in_the_plan]  # `begin-downtime` runs it itself
    before_the_end = (everything_is_assigned, *data) if order.passes and ends_k3s(plan, context) else ()
    result = next((result.caused_by(*run.causes) for run in before_the_end if not (result := run(context)).passes), order)
    if not result.passes:
        return result
    # `begin-downtime` has a row for each check of a conversion. When it asks again after its question, this check stands for them.
    has_rows = plan.moves_at_once and plan_can_finish.id not in context.results
    other_nodes = () if has_rows else context.migration.ahead().obstacles(but=context.subject)
    of_tasks = context.migration.ahead().obstacles_of_tasks(but=context.subject)
    return worst_of([result, *of_tasks, _applications_reach_talos(context), *other_nodes], result)


def checks_of_k3s(context: Context) -> list[CheckDefinition]:
    """The checks with which the preflight of the whole plan begins. `plan-can-finish` only follows the order, because other checks show the rest.

    That one only warns if the plan converts no node. What is unassigned keeps no app from moving once Talos exists, or if the operator ends K3s after
    a task with that check.
    """
    plan = context.plan
    has_k3s = "source" in context.sides
    converts_all = has_k3s and ends_k3s(plan, context)
    is_task = has_k3s and any((task.method, task.text) == ("check", everything_is_assigned.id) for task in plan.tasks.values())
    assigned = [replace(everything_is_assigned, blocks=converts_all and not context.has_target)] if converts_all or is_task else []
    has_order = has_all_nodes(context) and (plan.k3s_machines or context.has_target)
    order = [replace(plan_can_finish, run=prove, blocks=bool(plan.k3s_machines))] if has_order else []
    if context.has_target:
        return [*order, *assigned]
    data = [replace(data_on_machines_is_in_the_plan, blocks=converts_all or plan.moves_at_once)] if plan.nodes else []
    if data:
        assigned = [replace(check, run=_assigned_beside_the_data) for check in assigned]
    return [clusters_are_different, *order, *data, *assigned]


def _assigned_beside_the_data(context: Context) -> CheckResult:
    """Each object of K3s gets to Talos, or stays for a reason. Another check names the claims with data on the machines."""
    return _judge_assignment(context, claims_on_machines(context))


def has_all_nodes(context: Context) -> bool:
    """Whether K3s answers, and no conversion has drained one of its nodes."""
    return "source" in context.sides and not any(context.migration.reached(f"node/{name}", "drained") for name in context.plan.k3s_machines)


def _applications_reach_talos(context: Context) -> CheckResult:
    """`target-gitops-is-paused` can demand them only once Talos exists. A task of the owner's own can bring them too.

    If everything moves at once, that check comes when all apps are down, so the owner has to say so before.
    """
    plan = context.plan
    if context.has_target or not context.uses("target", ARGOCD):
        return skip("the Applications on Talos are checked before each move")
    installed = [name for name, app in plan.apps.items() if app.installed]
    results = []
    for application, apps in applications_of_apps(read_assignment(context), installed).items():
        for app in sorted(apps & plan.apps.keys()):
            if not task_for_method(tasks_before(context, f"app/{app}"), COPY_APPLICATIONS):
                fix = FileEdit("unless you create it yourself, add after the task that installs Argo CD", f"- {{ task: {COPY_APPLICATIONS} }}")
                what = f"app/{app} needs Application {application.name} on Talos, and no earlier task copies it"
                if not plan.moves_at_once:
                    return warn(what, fix, cluster="source")
                results.append(report(context, "settings", [f"Application/{application.name}"], what, fix, subject=f"app/{app}", cluster="source"))
    return worst_of(results, ok("a task copies the Applications to Talos"))


def _entries_for_routes(context: Context, unassigned: Sequence[str]) -> list[Fix]:
    """The lines that carry the routes without a workload."""
    has_routes = any(ObjectKey.parse(name).kind in ROUTE_KINDS for name in unassigned)
    apps = read_assignment(context).missing_apps() if has_routes else {}
    lines = []
    for name, keys in apps.items():
        lines += [f"  {name}:", "    method: stateless", "    soak: 0s", "    select:"]
        for selector in selectors_by_name(keys):
            lines += [f"    - namespace: {selector.namespace}", "      names:", *(f"      - {text}" for text in selector.names)]
    advice = Fix("routes without a workload are apps of their own. Add these to phases/apps.yaml, and to a phase like the other apps:")
    return [advice, *file_lines("apps:", *lines)] if apps else []


def ends_k3s(plan: Plan, context: Context) -> bool:
    """Whether the phases of the plan convert every node of K3s."""
    converted = {name for name in plan.k3s_machines if plan.phase_of(f"node/{name}")}
    return bool(converted) and all(node["metadata"]["name"] in converted for node in context.list("source", "Node"))
