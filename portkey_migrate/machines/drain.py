"""Drains: moves the Pods of a cordoned node to other nodes. The object `Drain` lists what is left (`systems/kube/drain.py`)."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from portkey_migrate.apps.workloads.next_pods import obstacles_to_restart
from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_node_ready
from portkey_migrate.core.cluster.drained_pods import budgets_of, carries_traffic, controller_of, has_to_move, is_blocked, is_of_longhorn, name_of
from portkey_migrate.core.cluster.workloads import POSTGRES_CLUSTER
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.findings import accepts, judged, report
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.model import AppInventory, Change, Fields, Node, Observation, Plan, Ref, value_at
from portkey_migrate.core.model.findings import Finding
from portkey_migrate.core.model.results import (
    CheckResult,
    Marks,
    block,
    not_yet,
    ok,
    unknown,
    warn,
)
from portkey_migrate.core.plan.times import next_opening
from portkey_migrate.core.steps import OnRollback, Retry
from portkey_migrate.core.text import count, listed
from portkey_migrate.core.titles import Title
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.assignment.pods import apps_of_pod, interrupted_apps
from portkey_migrate.inspection.assignment.reading import read_assignment, require_all_kinds
from portkey_migrate.inspection.network.routes import ROUTE_KINDS
from portkey_migrate.inspection.nodes.placement import device_of, is_selected, place, places_of
from portkey_migrate.inspection.nodes.waiting import AppBeforeDrain, WaitingApps, unaccepted_waits
from portkey_migrate.inspection.storage.longhorn import ALLOW_THE_DRAIN, show_replicas
from portkey_migrate.inspection.workloads.images import digests_of
from portkey_migrate.machines.longhorn_drain import apps_with_shares_on, refusal_of_settings
from portkey_migrate.machines.nodes import NodeStep
from portkey_migrate.machines.own_node import own_node
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.traffic.answers.record import read_answers


class _OfDrain(NodeStep):
    """Ends Pods of the node, one with each call."""

    title = Title("Drain the node on {side}", undo="Let {side} use the node")

    #: Pods do not return to a node: their controllers create new ones, which the scheduler places.
    on_rollback = OnRollback.NOTHING
    retry = Retry.IN_PARTS_WITH_PAUSES

    asks: tuple[str, ...] = ("drained-pods-come-back",)  # journals store it; the check runs only before the conversion

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "Drain", "", self.node)

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """Pods of a Talos node that is not Ready would never end. The rollback switches its machine off and deletes the Node, which removes them."""
        if context.rolling_back and ref.system == "target":
            node = context.get(Ref("target", "Node", "", ref.name)).object
            if node is None or not is_node_ready(node):
                return Observation({"pods": [], "blocked": [], "ending": []})
        return context.get(ref)


class Drain(_OfDrain):
    """Evicts one Pod after the other, as their disruption budgets allow it."""

    kind = "drain"
    name_format = "drain:{side}/{node}"
    timeout = 1800.0  # a budget may have to wait until a Pod is ready on another node

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [("create", self.ref(context))]

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"pods": []}

    def verify(self, change: Change, context: Context) -> CheckResult:
        left = self.observe(change.ref, context, attempted=True).object or {}
        if left["blocked"]:
            names = ", ".join(left["blocked"])
            remedy = Fix(to_copy=KUBECTL.line(context, self.side, names.partition("/")[0], "get", "pdb"))
            return block(f"their disruption budgets forbid every eviction: {names}", remedy)
        waiting = [*left["pods"], *left["ending"]]
        if not waiting and left.get("protected"):
            why = f"Longhorn protects {', '.join(left['protected'])} while {self.node} has an attached volume or a last replica"
            fix = show_replicas(context, self.side), f"If no app needs a last replica any more, {ALLOW_THE_DRAIN}"
            return not_yet(why, None, "Longhorn to release the node", retry_after=2.0).changed(fix=fix)
        if not waiting:
            return ok(f"no Pod is left on {self.node}")
        return not_yet(
            f"{count(len(waiting), 'Pod has', 'Pods have')} not terminated: {', '.join(waiting[:5])}",
            Ref(self.side, "Drain", "", ""),
            "Pods to terminate",
            send_again=bool(left["pods"]),  # such as a Pod that Longhorn has released
        )


class RestartPod(_OfDrain):
    """Deletes the Pods whose disruption budget can never be met, one after the other. Their apps are down until a new Pod is ready elsewhere."""

    kind = "restart-pod"
    name_format = "restart-pods:{side}/{node}"
    timeout = 600.0

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [("delete", Ref(self.side, "Pod", "", ""))]

    def verify(self, change: Change, context: Context) -> CheckResult:
        blocked = (self.observe(change.ref, context, attempted=True).object or {})["blocked"]
        return not_yet(f"not restarted yet: {', '.join(blocked)}", Ref(self.side, "Drain", "", "")) if blocked else ok()

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"blocked": []}


# ---- checks ----


def pods_on(context: Context, node: str, side: str = "source") -> list[Mapping[str, Any]]:
    """The Pods of a node that a drain has to move."""
    return [pod for pod in context.list(side, "Pod") if value_at(pod, "spec.nodeName") == node and has_to_move(pod)]


def may_wait(pod: Mapping[str, Any], node: Node, context: Context) -> bool:
    """Whether the plan accepts that this Pod waits."""
    return not _unaccepted_waits(pod, node, context)


def _unaccepted_waits(pod: Mapping[str, Any], node: Node, context: Context) -> list[Finding]:
    apps = apps_of_pod(context, "source", pod)
    return unaccepted_waits(context.plan, node.name, apps, ObjectMeta(pod).namespace, controller_of(pod).get("name", ""))


def k3s_is_unused(plan: Plan, assignment: Assignment, reached: Callable[[str, str], bool]) -> bool:
    """Whether all apps are committed, and their users have left K3s. Its relays and its platform may wait from then on."""
    tasks = (f"task/{task.name}" for task in plan.tasks.values() if task.method in ("names-lead-to-talos", "move-ingress-address"))
    has_no_users = any(reached(task, "done") for task in tasks) or not assignment.index.of_kind(*ROUTE_KINDS)
    return bool(plan.apps) and has_no_users and all(reached(f"app/{name}", "committed") for name in plan.apps)


@check(
    scenario="pods-do-not-fit",
    reads=("source",),
    sources="facts/kubernetes#room-on-other-nodes",
    settled_by=("app", "drain", "time"),
    settled_by_tasks=("names-lead-to-talos", "move-ingress-address"),
    causes=("order",),
)
def pods_fit_on_other_nodes(context: Context) -> CheckResult:
    """All Pods of the node fit on the remaining nodes, except for those that the plan allows to wait."""
    node = own_node(context)
    if context.machine is not None and context.machine.is_last_server:
        return ok("K3s is decommissioned with this node, so its Pods do not move", cluster="source")
    moving = pods_on(context, node.name)
    places = [other for other in places_of(context, "source") if ObjectMeta(other.node).name != node.name]
    bound = [(pod, device) for pod in moving if (device := device_of(pod))]
    waiting = [*bound, *place((pod for pod in moving if not device_of(pod)), places)]
    refused = [(pod, why) for pod, why in waiting if not may_wait(pod, node, context)]
    values: Marks = {"value": len(refused), "threshold": 0, "cluster": "source"}
    interrupted = {*interrupted_apps(context, "source", node.name), *apps_with_shares_on(context, node.name)}
    if down := [app for app in context.plan.apps if app in interrupted]:
        values |= {"for_the_question": f"Requests to {listed(down)} can fail until the Pods run again.", "about_the_drain": True}
    if refused and k3s_is_unused(context.plan, read_assignment(context), context.migration.reached):
        return warn(f"all apps and users have left K3s, so these Pods may wait: {listed([name_of(pod) for pod, _ in waiting])}", **values)
    if refused:
        findings = []
        for pod, _ in refused:
            findings += _unaccepted_waits(pod, node, context)
        refusal = block(f"these Pods fit on no other K3s node: {_with_reasons(refused)}", "move these apps first", **values)
        return judged(context.plan, sorted(findings, key=str), refusal)
    if waiting:
        return warn(f"these Pods will wait, as the plan accepts: {_with_reasons(waiting)}", **values)
    names = ", ".join(sorted(ObjectMeta(other.node).name for other in places))
    return ok(f"{count(len(moving), 'Pod fits', 'Pods fit')} on {names or 'no other node'}", **values)


@check(
    real_case="../machines/k3s/test_node_checks.py::test_database_must_keep_a_node",
    reads=("source",),
    sources="facts/kubernetes#image-pulls",
    foresees=True,
    warns_ahead=False,
)
def waiting_apps_can_move(context: Context) -> CheckResult:
    """Records the answers and images of the apps that may wait, for their moves. No database loses the only node it can run on."""
    node = context.node
    records = {}
    pods = []
    if node and context.plan.accepted("waiting", f"node/{node.name}"):
        pods = [pod for pod in pods_on(context, node.name) if may_wait(pod, node, context)]
    bound = [name_of(pod) for pod in pods if sum(is_selected(pod, other) for other in context.list("source", "Node")) <= 1]
    for app in sorted({app for pod in pods for app in apps_of_pod(context, "source", pod)}):
        try:
            inventory = context.migration.expected(f"app/{app}")
        except Blocked as error:
            return block(f"{app} would stay down after this drain, because it cannot move: {error.what}", error.advice, cluster="source")
        assert isinstance(inventory, AppInventory)  # noqa: S101 (the subject is an app)
        databases = {database.member for database in inventory.databases}
        for member in (member for member in inventory.members if member.label in databases or member.kind == POSTGRES_CLUSTER):
            if any(name_of(pod) in bound for pod in context.pods(member.ref("source"))):
                what = f"{app} could not move after this drain: its database {member.name} has to run on K3s for that, and selects only this node"
                return block(what, f"let {member.kind} {member.name} run on another K3s node too", cluster="source")
        answers = {entry.place.key: entry.answer.stored() for entry in read_answers(context, inventory)[0] if not entry.has_failed}
        records[f"app/{app}"] = AppBeforeDrain(answers, digests_of(pods))
    return ok(f"recorded {listed([*records])}" if records else "no app will wait", cluster="source", details=WaitingApps(records))


def hosts_that_wait(context: Context, node: Node) -> set[str]:
    """The host names of the apps that the plan lets wait, and that stay down after the drain of this node."""
    if not context.plan.accepted("waiting", f"node/{node.name}"):
        return set()
    pods = [pod for pod in pods_on(context, node.name) if may_wait(pod, node, context)]
    places = [other for other in places_of(context, "source") if ObjectMeta(other.node).name != node.name]
    names: set[str] = set()
    for pod, _ in place(pods, places):
        for app in apps_of_pod(context, "source", pod):
            with suppress(Blocked):  # `waiting-apps-can-move` reports that
                inventory = context.migration.expected(f"app/{app}")
                names.update(host.name for host in (inventory.hosts if isinstance(inventory, AppInventory) else ()))
    return names


def _with_reasons(pods: Sequence[tuple[Mapping[str, Any], str]]) -> str:
    return "; ".join(sorted(f"{name_of(pod)} ({why})" for pod, why in pods))


def _closed_windows(restarted: Sequence[tuple[str, Mapping[str, Any]]], node: Node, context: Context) -> dict[str, str]:
    """The apps that may not be down now, and when they may. `restarted`: Pods with their sides. Raises `Blocked` if the app of one is unknown."""
    plan = context.plan
    guarded = (app for app in plan.apps.values() if not accepts(plan, Finding(f"node/{node.name}", "restart", app.name)))
    windows = {app.name: app.window for app in guarded if app.window}
    closed = {app: window.text for app, window in windows.items() if next_opening(window, plan.timezone, context.now()) is not None}
    if not closed:
        return {}
    down: set[str] = set()
    for side, pod in restarted:
        apps = apps_of_pod(context, side, pod)
        if not apps and side == "source":
            require_all_kinds(context)
        down.update(apps)
    return {app: window for app, window in closed.items() if app in down}


@check(
    scenario="pod-without-controller",
    reads=("source", "target"),
    sources="facts/kubernetes#drains-and-disruption-budgets",
    foresees=True,
    warns_ahead=False,
)
def drained_pods_come_back(context: Context) -> CheckResult:  # noqa: PLR0911 (one for each verdict)
    """Each Pod of the node has a controller, which recreates it on another node. A Pod that must be restarted for that is within its window."""
    node = own_node(context)
    # The node is in one of the clusters: a rollback drains it on the target.
    sides = [side for side in ("source", "target") if side in context.systems]
    moving = [(side, pod) for side in sides for pod in pods_on(context, node.name, side)]
    alone = sorted(name_of(pod) for _, pod in moving if not controller_of(pod))
    values: Marks = {"value": len(moving) - len(alone), "threshold": len(moving), "cluster": "both"}
    if alone:
        pods = ((side, ObjectMeta(pod)) for side, pod in moving if not controller_of(pod))
        deletions = [Fix(to_copy=KUBECTL.line(context, side, pod.namespace, "delete", f"pod/{pod.name}")) for side, pod in pods]
        remedy = [Fix("run each one that you need as a Deployment. Then delete these Pods:"), *deletions]
        result = block(f"no controller recreates these Pods: {', '.join(alone)}", remedy, **values)
        all_can_end = all(controller_of(pod) or pod["spec"].get("restartPolicy", "Always") != "Always" for _, pod in moving)
        return result.until("time") if all_can_end else result
    blocked = [
        (side, pod) for side, pod in moving if is_blocked(budgets_of(pod, context.list(side, "PodDisruptionBudget"))) and not carries_traffic(pod)
    ]
    if not context.key and (protected := [pod for _, pod in blocked if is_of_longhorn(pod)]):
        deployments = (f"deploy/{ObjectMeta(pod).labels.get('app')}" for pod in protected)
        side = next(side for side, pod in blocked if pod is protected[0])
        fix = Fix(to_copy=KUBECTL.line(context, side, protected[0]["metadata"]["namespace"], "scale", *deployments, "--replicas=2"))
        return block(f"Longhorn lets these Pods be evicted only if each has a second replica: {listed([*map(name_of, protected)])}", fix, **values)
    is_drained = not context.key and not (context.machine is not None and context.machine.is_last_server)
    if is_drained and "source" in sides and (refusal := refusal_of_settings(context, node.name)):
        return refusal.until("app")
    if is_drained and (refusal := next(obstacles_to_restart(context, "source", (pod for side, pod in moving if side == "source")), None)):
        return refusal
    if restarted := [(side, pod) for side, pod in blocked if not is_of_longhorn(pod)]:
        names = ", ".join(sorted(name_of(pod) for _, pod in restarted))
        why = f"these Pods are restarted, because their disruption budgets forbid every eviction: {names}"
        try:
            windows = {} if context.key else _closed_windows(restarted, node, context)
        except Blocked as error:
            return unknown(f"{why}. Their apps are not known: {error.what}", error.advice, **values).until("time")
        if windows:
            what = f"{why}. {', '.join(f'{app} may be down only {window}' for app, window in windows.items())}"
            return report(context, "restart", windows, what, "wait for the window", subject=f"node/{node.name}", **values).until("time")
        return warn(why, **values)
    return ok(f"{len(moving)} of {len(moving)} Pods have a controller", **values)
