"""Checks that the relays of an app can carry its users and callers."""

from collections.abc import Iterator

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context, is_ready
from portkey_migrate.core.cluster.names import ENTRANCE, RELAY_STATE_LABEL
from portkey_migrate.core.cluster.workloads import containers_of, pod_spec, pod_template_labels, workload_kind
from portkey_migrate.core.hints import Fix, back_to_planned
from portkey_migrate.core.model import CLUSTERS, AppInventory, Member, Ref, Side, value_at
from portkey_migrate.core.model.relays import OF_ONE_POD, OTHER_SIDE, STANDBY, Relay
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok, skip, warn
from portkey_migrate.core.steps import inventory_of
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import Object
from portkey_migrate.inspection.network.plugins import may_have_cilium
from portkey_migrate.inspection.workloads.pod_problems import explain
from portkey_migrate.traffic.relays.entrance import SIDES, MakeDetour, MakeEntrance, MakeEntranceSecret, node_ports_of
from portkey_migrate.traffic.relays.objects import CLOSED_FIELD, DIGEST_FIELD, entrance_secret, own_pods
from portkey_migrate.traffic.relays.policies import MakeRelayPolicy, MakeToPolicy, policies_for
from portkey_migrate.traffic.relays.steps import MakeRelay, MakeToService

_QUOTA = "exceeded quota: "


@check(scenario="relay-deleted", when="between", timeout=300.0, sources="facts/haproxy#health-checks")
def relays_are_ready(context: Context) -> CheckResult:
    """Both entrances run, each relay of the app reaches the other cluster, and no connection goes from K3s to Talos yet."""
    relays = inventory_of(context).relays
    if not relays:
        return skip("the app needs no relay")
    changed = [*_missing_entrances(context), *(problem for relay in relays for problem in _changes(context, relay))]
    if problems := changed or [problem for relay in relays for problem in _lost_policies(context, relay)]:
        again = Fix("prepare the app again", back_to_planned(context.subject))
        return block(
            f"somebody has {listed(problems)}", again if changed else Fix(to_copy="migrate refresh"), value=len(problems), threshold=0, cluster="both"
        )
    is_needed = inventory_of(context).is_public or context.app is None or context.app.called
    if is_needed and (unreached := [problem for relay in relays if (problem := _why_unreached(context, relay))]):
        fix = "give the workload the same labels and ports on both clusters. If nothing calls the app, give it `called: false` in phases/apps.yaml"
        return block(
            f"users and callers on K3s would not reach the app: {listed(unreached)}", fix, value=len(unreached), threshold=0, cluster="target"
        )
    steps = [*map(MakeEntrance, SIDES), *(MakeRelay(side, relay) for relay in relays for side in SIDES)]
    for workload in (step.ref(context) for step in steps):
        pods = own_pods(context, workload)
        # A Pod that a quota refuses now would take the room of the app as soon as that stops.
        is_complete = len(pods) >= ((workload.kind == "ReplicaSet" and value_at(context.get(workload).object, "spec.replicas")) or 1)
        if not is_complete and (refusal := _refusal_by_quota(context, workload)):
            advice = "raise the quota of the namespace until K3s is decommissioned"
            return block(f"{workload} cannot create its Pods: {refusal}", advice, cluster=workload.system)
        if not is_complete or not any(map(is_ready, pods)):
            why, commands = explain(context, workload, pods)
            message = f"{workload} is not ready{f': {why}' if why else ''}{_what_it_needs(context, workload) if commands else ''}"
            watch = Ref(workload.system, "Pod", workload.namespace, "")
            return not_yet(message, watch, "relays to be ready", cluster=workload.system, retry_after=10.0).changed(fix=commands)
    reached = ok(f"{2 * len(relays)} relays reach the entrance of the other cluster", value=0, threshold=0, cluster="both")
    return next(_entrances_unfit_for_cilium(context), reached)


def _entrances_unfit_for_cilium(context: Context) -> Iterator[CheckResult]:
    """Those that differ from what `migrate refresh` would make of them, for example because the cluster has got Cilium since."""
    for side in (side for side in SIDES if may_have_cilium(context, side)):
        without_cilium = entrance_secret(side, context.plan.connection_wait)[DIGEST_FIELD]
        digest = value_at(context.get(MakeEntranceSecret(side).ref(context)).object, DIGEST_FIELD)
        if digest in (None, without_cilium):
            what = f"the entrance of {CLUSTERS[side]} was not made for Cilium, so new connections fail in a downtime instead of waiting"
        elif MakeDetour(side).correction(context):
            what = f"the entrance of {CLUSTERS[side]} is out of date, and can lose a connection on Cilium"
        elif digest != entrance_secret(side, context.plan.connection_wait, has_cilium=True)[DIGEST_FIELD]:
            what = f"the entrance of {CLUSTERS[side]} is out of date, so connections may not wait as the plan says"
        else:
            continue
        yield warn(what, Fix(to_copy="migrate refresh"), cluster=side, for_the_question=f"T{what[1:]}: run `migrate refresh` first.")


def _why_unreached(context: Context, relay: Relay) -> str:
    """Why `pm-to` would not lead to the workload as Talos has it, which can come from Git. "": it would, or an operator decides about its Pods."""
    members = [member for member in inventory_of(context).members if member.namespace == relay.namespace]
    if not all(workload_kind(member.kind).template and context.exists(member.ref("target")) for member in members):
        return ""
    selected = [pod_spec(member.kind, found) for member, found in selected_members(relay, "target", inventory_of(context), context)]
    if not selected:
        return f"no Pod in namespace {relay.namespace} of Talos would have the labels {','.join(map('='.join, relay.selector.items()))}"
    declared = [port for pods in selected for container in containers_of(pods) for port in container.get("ports") or ()]
    for port in (port for port in relay.ports if port.name):
        numbers = [other["containerPort"] for other in declared if other.get("name") == port.name]
        if (numbers or port.is_target) and port.number not in numbers:
            return f"port {port.name} in namespace {relay.namespace} is {port.number} on K3s and {numbers[0] if numbers else 'missing'} on Talos"
    return ""


def selected_members(relay: Relay, side: Side, inventory: AppInventory, context: Context) -> list[tuple[Member, Object]]:
    """The workloads to which `pm-to` leads, as a cluster has them now."""
    selector = {key: value for key, value in relay.selector.items() if key not in OF_ONE_POD}.items()
    members = (member for member in inventory.members if member.namespace == relay.namespace and workload_kind(member.kind).template)
    workloads = ((member, context.get(member.ref(side)).object) for member in members)
    return [(member, found) for member, found in workloads if found and selector <= pod_template_labels(member.kind, found).items()]


def _refusal_by_quota(context: Context, workload: Ref) -> str:
    messages = (str(condition.get("message")) for condition in value_at(context.get(workload).object, "status.conditions") or [])
    return next((message[message.index(_QUOTA) :] for message in messages if _QUOTA in message), "")


def _missing_entrances(context: Context) -> Iterator[str]:
    parts = (Ref(side, kind, ENTRANCE, ENTRANCE) for side in OTHER_SIDE for kind in ("Deployment", "Service"))
    return (f"deleted {ref}" for ref in parts if not context.exists(ref))


def _changes(context: Context, relay: Relay) -> Iterator[str]:
    for side in SIDES:
        replica_set, service = (step(side, relay).ref(context) for step in (MakeRelay, MakeToService))
        found = {ref: context.get(ref).object for ref in (replica_set, service)}
        yield from (f"deleted {ref}" for ref, manifest in found.items() if manifest is None)
        if found[service] is not None and bool(value_at(found[service], CLOSED_FIELD)) != (side == "target"):
            yield f"{'opened' if side == 'target' else 'closed'} {service}"
        labels = value_at(found[replica_set], "spec.template.metadata.labels")
        if side == "source" and labels and labels.get(RELAY_STATE_LABEL) != STANDBY:
            yield f"activated {replica_set}"


def _lost_policies(context: Context, relay: Relay) -> Iterator[str]:
    sides = [side for side in SIDES if relay.has_policies and policies_for(context, side, relay)]
    steps = (step(side, relay) for side in sides for step in (MakeToPolicy, MakeRelayPolicy))
    return (f"replaced the policies of {step.ref(context)}" for step in steps if step.is_needed(context) and not context.exists(step.ref(context)))


def _what_it_needs(context: Context, workload: Ref) -> str:
    if workload.kind == "Deployment":
        return ". It needs its image (`relay-image` in phases/migration.yaml) and the DNS of its cluster"
    far_side = OTHER_SIDE[workload.system]
    return f". It has to reach TCP port {' or '.join(map(str, node_ports_of(context, far_side)))} of the {CLUSTERS[far_side]} nodes"
