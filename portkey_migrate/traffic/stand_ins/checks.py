"""Whether Pods on Talos can call the apps that are still on K3s."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import chain, takewhile

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.names import ENTRANCE, RELAY_LABEL
from portkey_migrate.core.findings import report
from portkey_migrate.core.hints import FileEdit, Fix, file_lines
from portkey_migrate.core.model import CLUSTERS, Ref
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.relays import AppStandIn, Relay
from portkey_migrate.core.model.results import CheckResult, Marks, block, not_yet, ok, skip, warn, worst_of
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.network_policies import restricts_callers
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.nodes.placement import places_of
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.traffic.cilium_policies import FROM_THE_ENTRANCE, admits_the_entrance, refuses_the_entrance, specs_for
from portkey_migrate.traffic.refresh.discovery import changes_of
from portkey_migrate.traffic.relays.objects import ENTRANCE_REPLICAS
from portkey_migrate.traffic.relays.policies import plugin_policies, policies_for
from portkey_migrate.traffic.stand_ins.discovery import find, read_stand_ins

_NOT_CALLED = "give the apps that no other app calls `called: false` in phases/apps.yaml"
_WITHOUT_RELAYS = "the move has no relays"


def _of_others(context: Context) -> Sequence[AppStandIn]:
    return [stand_in for stand_in in read_stand_ins(context) if f"app/{stand_in.app}" != context.subject]


def _called_apps(context: Context) -> set[str]:
    """The apps whose Services the settings of this app name. A Service that it shares with them moves with it."""
    name = context.subject.partition("/")[2]
    assignment = read_assignment(context, context.app)
    called: set[str] = set()
    for workload in assignment.apps[name].workloads:
        places = (assignment.places[service] for service in assignment.calls_of(workload))
        called.update(*(place.apps for place in places if name not in place.apps))
    return called


@check(blocks=False, scenario="called-by-service-name", sources="facts/kubernetes#endpoints")
def callers_still_reach_the_app(context: Context) -> CheckResult:
    """Each app on K3s that this app names can get a stand-in on Talos, and no policy of a network plugin keeps out the entrance."""
    if not inventory_of(context).moves_alone:
        return skip(_WITHOUT_RELAYS, cluster="both")
    findings = [*_lost_calls(context), *_lack_of_own_stand_in(context), *_policies_against_the_entrance(context)]
    planned = listed([stand_in.app for stand_in in _of_others(context) if not stand_in.problem])
    passed = ok(f"Pods on Talos can also call the planned apps: {planned}" if planned else "no other planned app gets a stand-in")
    result = worst_of(findings, passed)
    return result.having(value=len(findings), threshold=0, cluster="both")


def _lost_calls(context: Context) -> Iterator[CheckResult]:
    """Until this app is prepared, the check counts on the apps that the plan moves before it."""
    is_prepared = context.migration.reached(context.subject, "prepared")
    for stand_in in _of_others(context):
        if stand_in.problem and stand_in.app in _called_apps(context) and (is_prepared or stand_in.app not in _apps_before(context)):
            what = f"the app names a Service of {stand_in.app}, which Pods on Talos cannot call while it runs on K3s ({stand_in.problem})"
            yield report(context, "calls", [stand_in.app], what, f"move {stand_in.app} first: put it before this app in phases/")


def _lack_of_own_stand_in(context: Context) -> Iterator[CheckResult]:
    """A caller can have the address in its database, where no check sees it."""
    for stand_in in read_stand_ins(context):
        if f"app/{stand_in.app}" != context.subject or not stand_in.problem:
            continue
        if earlier := [app for app in _apps_before(context) if not context.migration.reached(f"app/{app}", "routed")]:
            what = f"the plan moves {listed(earlier)} first, and Pods on Talos cannot call this app meanwhile ({stand_in.problem})"
            yield warn(what, "if one of them calls it, move it before that one. Otherwise give it `called: false` in phases/apps.yaml")


def _apps_before(context: Context) -> list[str]:
    subjects = takewhile(lambda subject: subject != context.subject, context.plan.subjects())
    return [subject.removeprefix("app/") for subject in subjects if subject.startswith("app/")]


def _policies_against_the_entrance(context: Context) -> Iterator[CheckResult]:
    of_plugins = plugin_policies(inventory_of(context), context) if inventory_of(context).relays else {}
    of_cilium = {key: policy for key, policy in of_plugins.items() if key.kind.partition(".")[0] == "CiliumNetworkPolicy"}
    if refusing := [key for relay in inventory_of(context).relays for key in _refusing_policies(of_cilium, relay, context)]:
        names = [*dict.fromkeys(f"{key.namespace}/{key.name}" for key in refusing)]
        what = f"CiliumNetworkPolicy {listed(names)} refuses the entrance, through which users and callers of the other cluster reach the app"
        yield report(context, "policy-peers", names, what, [FileEdit("add this rule to its `ingress`:"), *file_lines(FROM_THE_ENTRANCE)])
    elif policies := [f"{key.kind.partition('.')[0]} {key.name}" for key, policy in of_plugins.items() if not admits_the_entrance(policy)]:
        what = f"{listed(policies)} may refuse the entrance, through which users and callers of the other cluster reach the app"
        yield warn(what, f"if that policy limits who reaches the app, let it admit the Pods of namespace {ENTRANCE}")


def _refusing_policies(of_cilium: Mapping[ObjectKey, Object], relay: Relay, context: Context) -> list[ObjectKey]:
    """Policies add up, so a clusterwide one can admit the entrance. So does the one that a move adds beside a NetworkPolicy."""
    specs = {key: specs_for(policy, relay.labels) for key, policy in of_cilium.items() if key.namespace == relay.namespace}
    if not any(specs.values()) or not _is_used_from_outside(relay, context) or any(map(restricts_callers, policies_for(context, "source", relay))):
        return []
    clusterwide = readable(context, "source", "CiliumClusterwideNetworkPolicy.cilium.io") or ()
    added = [spec for policy in clusterwide for spec in specs_for(policy, relay.labels)]
    is_refused = refuses_the_entrance([*chain.from_iterable(specs.values()), *added])
    return [key for key, own in specs.items() if is_refused and refuses_the_entrance(own)]


def _is_used_from_outside(relay: Relay, context: Context) -> bool:
    """Whether a route, an open port or a workload of another app leads to one of its Services."""
    inventory = inventory_of(context)
    assignment = read_assignment(context, context.app)
    own = assignment.apps[context.subject.partition("/")[2]].workloads
    used = [host.service_ref("source") for host in inventory.hosts] + [port.service_ref("source") for port in inventory.open_ports]
    used += (service.ref("source") for workload in assignment.index.workloads if workload not in own for service in assignment.calls_of(workload))
    return any(service.namespace == relay.namespace and service.name in relay.services for service in used)


@check(scenario="no-room-for-relays", sources="facts/kubernetes#room-on-other-nodes")
def relays_fit(context: Context) -> CheckResult:
    """The nodes of both clusters allow enough Pods for the relays, and those of Talos also for the app."""
    if not inventory_of(context).moves_alone:
        return skip(_WITHOUT_RELAYS, cluster="both")
    inventory = inventory_of(context)
    missing = sum(len(stand_in.relays) for stand_in in _of_others(context) if not stand_in.is_complete and not stand_in.problem)
    own = sum(relay.replicas for relay in inventory.relays)
    has_own = any(f"app/{stand_in.app}" == context.subject and stand_in.is_complete for stand_in in read_stand_ins(context))
    needs = {"source": own, "target": missing + (0 if has_own else own) + sum(member.replicas for member in inventory.members)}
    for side, pods in needs.items():
        needed = pods + (0 if context.exists(Ref(side, "Namespace", "", ENTRANCE)) else ENTRANCE_REPLICAS)
        free = context.remembered(f"free Pods of the {side}", partial(_free_pods, context, side))
        if free is not None and free < needed:
            fix = f"add a node, or raise `maxPods` of the kubelets{f', or {_NOT_CALLED}' if side == 'target' and missing else ''}"
            what = f"the {CLUSTERS[side]} nodes have capacity for {max(free, 0)} more Pods, and the move needs {needed}"
            return block(what, fix, value=free, threshold=needed, cluster=side)
    return ok(f"both clusters have capacity for the app's relays{f', and Talos for {missing} of planned apps' if missing else ''}", cluster="both")


def _free_pods(context: Context, side: str) -> int | None:
    """None: no node can take Pods, which other checks report."""
    free = [int(place.free["pods"]) for place in places_of(context, side) if "pods" in place.free]
    return sum(free) if free else None


@check(real_case="test_calls.py::test_calls_follow_each_move_and_rollback", sources="facts/kubernetes#endpoints")
def stand_in_is_current(context: Context) -> CheckResult:
    """The relays that Talos has had for the app since another app moved still match its workloads, labels, ports and policies."""
    own = [stand_in for stand_in in read_stand_ins(context) if f"app/{stand_in.app}" == context.subject] if inventory_of(context).moves_alone else []
    if changes := [change for app in own if any(find(ref, context) for ref in app.objects) for change in changes_of(app, context)]:
        fix = Fix(to_copy="migrate refresh")
        return block(f"the app has changed on K3s: {listed(changes)}", fix, value=len(changes), threshold=0, cluster="both")
    return ok("no relay of the app is out of date", value=0, threshold=0, cluster="both")


@check(scenario="stand-in-stopped", when="between", timeout=120.0, sources="facts/kubernetes#endpoints")
def stand_ins_are_ready(context: Context) -> CheckResult:
    """The relays of the planned apps have a ready Pod on Talos, before the app can call them from there."""
    if not inventory_of(context).moves_alone:
        return skip(_WITHOUT_RELAYS, cluster="target")
    others = [stand_in for stand_in in _of_others(context) if not stand_in.problem]
    changed = [stand_in.app for stand_in in others if not stand_in.is_complete or any(changes_of(stand_in, context))]
    others = [stand_in for stand_in in others if stand_in.app not in changed]
    ready = context.remembered("ready relays", lambda: _ready_relays(context)) if others else set()
    waiting = [stand_in.app for stand_in in others if any((relay.namespace, relay.name) not in ready for relay in stand_in.relays)]
    values: Marks = {"value": len(others) - len(waiting), "threshold": len(others), "cluster": "target"}
    if waiting:
        result = not_yet(f"no Pod is ready on Talos for a relay of {listed(waiting)}", Ref("target", "Pod", "", ""), "Pods to be ready", **values)
        return result.changed(fix=Fix(to_copy=KUBECTL.line(context, "target", "", "get", "replicasets,pods", "-A", "-l", RELAY_LABEL)))
    if called := [app for app in changed if app in _called_apps(context)]:  # `migrate guard` reports the others
        return block(f"{listed(called)} has changed on K3s, so calls from Talos may fail", Fix(to_copy="migrate refresh"), **values)
    return ok(f"the relays of {len(others)} planned apps are ready", **values)


def _ready_relays(context: Context) -> set[tuple[str, str | None]]:
    return {(ObjectMeta(pod).namespace, ObjectMeta(pod).labels.get(RELAY_LABEL)) for pod in context.list("target", "Pod") if is_ready(pod)}
