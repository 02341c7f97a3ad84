"""Compares entrances, relays and their policies with what `migrate` would create now."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from portkey_migrate.apps.assignment.objects import labels_of
from portkey_migrate.apps.network.network_policies import rules_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, RELAY_LABEL, RELAY_STATE_LABEL
from portkey_migrate.core.cluster.workloads import REPLICAS, pod_spec
from portkey_migrate.core.model import CLUSTERS, AppInventory, Fields, Observation, Ref, Side, contains, flatten, matches, unflatten, value_at
from portkey_migrate.core.model.relays import ACTIVE, OF_ONE_POD, OTHER_SIDE, STANDBY, AppStandIn, Relay, RelayPort
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import listed
from portkey_migrate.traffic.recipe import _SETTLE, _TIME_TO_LIVE
from portkey_migrate.traffic.refresh.copies import Outdated, States, changed_policies, has_ports_and_labels, unused_relays
from portkey_migrate.traffic.refresh.steps import COST, Renew, StartNewPods, Update, pods_of
from portkey_migrate.traffic.relays.checks import selected_members
from portkey_migrate.traffic.relays.discovery import ports_of, service_selects
from portkey_migrate.traffic.relays.entrance import SIDES, MakeEntrance, MakeEntranceSecret
from portkey_migrate.traffic.relays.objects import NODES_FIELD
from portkey_migrate.traffic.relays.policies import MakeRelayPolicy, MakeStandbyPolicy, MakeToPolicy, Policy, policies_for
from portkey_migrate.traffic.relays.steps import MakeRelay, MakeRelaySecret, MakeToService
from portkey_migrate.traffic.stand_ins.discovery import find, steps_of
from portkey_migrate.traffic.stand_ins.steps import StandIn, StandInCopy, caller_ports

#: Of a workload whose Pods are being replaced: its usual number of them. So the next command completes an interrupted replacement.
_USUAL_REPLICAS = r"metadata.annotations.portkey-migrate\.io/usual-replicas"


def of_stand_in(stand_in: AppStandIn, context: Context) -> Iterator[Outdated]:
    """A Service changes when its new relays run, and before the old ones end."""
    if not stand_in.is_complete:
        yield Outdated(f"Talos lacks a part of the stand-in of {stand_in.app}", [*steps_of(stand_in, context)])
    own = [step for relay in stand_in.relays for step in (MakeRelayPolicy("target", relay), MakeToPolicy("source", relay))]
    yield from _of_policies(own, [*changed_policies(stand_in.relays, "target", {}, context)], context)
    for relay in stand_in.relays:
        yield from _of_service(MakeToService("source", relay), ("spec.ports", "spec.selector"), context)
        yield from _of_pods(MakeRelaySecret("target", relay), MakeRelay("target", relay), context)
    for ref in (ref for ref in stand_in.objects if ref.kind == "Service"):
        yield from _of_service(StandInCopy(ref.kind, ref.namespace, ref.name), ("spec.ports", "spec.selector"), context)
    yield from unused_relays(stand_in, context)


def of_begun_app(inventory: AppInventory, serves: Side, states: States, context: Context) -> Iterator[Outdated]:
    """It keeps its relays and their labels, because its move and its rollback switch those that are recorded."""
    sides = SIDES if inventory.adoption is None else SIDES[:1]
    ways = [
        (side, *(_with_ports(relay, end, inventory, context) for end in (side, OTHER_SIDE[side]))) for relay in inventory.relays for side in sides
    ]
    own = [
        step for side, near, far in ways for step in (MakeRelayPolicy(side, near), MakeStandbyPolicy(side, near), MakeToPolicy(OTHER_SIDE[side], far))
    ]
    yield from _of_policies(own, [*changed_policies(inventory.relays, OTHER_SIDE[serves], states, context)], context)
    for side, near, far in ways:
        yield from _of_service(MakeToService(OTHER_SIDE[side], far), ("spec.ports",), context)
        yield from _of_pods(MakeRelaySecret(side, near), MakeRelay(side, near), context)
    for relay in inventory.relays:
        for member, found in selected_members(relay, serves, inventory, context):
            if relay.selector.keys() & OF_ONE_POD and (pods := value_at(found, REPLICAS)) != member.replicas:
                what = f"{member.name} has {pods} replicas on {CLUSTERS[serves]}, and relays for {member.replicas}"
                yield Outdated(f"{what}. Scale it back, or roll back `--to planned` and move it again")
        for service in (service for service in context.list(serves, "Service", relay.namespace) if service_selects(service, relay.labels)):
            other = find(ref := Ref(OTHER_SIDE[serves], "Service", relay.namespace, service["metadata"]["name"]), context)
            if RELAY_LABEL not in labels_of(service) and caller_ports(other) != caller_ports(service):
                yield Outdated(f"{ref} lacks the ports that it has on {CLUSTERS[serves]}. Change it if callers need them", is_wrong=False)


def of_entrances(context: Context) -> list[Outdated]:
    return [found for side in SIDES for found in _of_pods(MakeEntranceSecret(side), MakeEntrance(side), context)]


def _with_ports(relay: Relay, side: Side, inventory: AppInventory, context: Context) -> Relay:
    """With the ports that the workload has got on either cluster, as the Services of `side` ask for them. A name keeps its number."""
    ports = [*relay.ports]
    for cluster in SIDES:
        services = (service for service in context.list(cluster, "Service", relay.namespace) if RELAY_LABEL not in labels_of(service))
        selecting = [service for service in services if service_selects(service, relay.labels)]
        for member, found in selected_members(relay, cluster, inventory, context)[:1]:
            for port in (current := ports_of(pod_spec(member.kind, found), selecting)):
                name = "" if port.name in (known.name for known in ports) else port.name
                ports += [RelayPort(port.number, name)] if name or port.number not in (known.number for known in ports) else []
            if cluster == side:
                ports = [replace(port, is_target=any(now.is_target and now.name == port.name for now in current)) for port in ports]
    return replace(relay, ports=tuple(ports))


def _of_policies(own: Sequence[Policy], copies: Sequence[Outdated], context: Context) -> Iterator[Outdated]:
    """The entrance is admitted only when the relay has the app's policies. Ours get their new owners before an old one is deleted."""
    changes = [step for copy in copies for step in copy.steps]
    is_blocked = any(copy.is_wrong and not copy.steps for copy in copies)
    own = [replace(step, relay=replace(step.relay, has_policies=True)) for step in own if not (is_blocked and isinstance(step, MakeToPolicy))]
    needed = [step for step in own if any(policies_for(context, side, step.relay) for side in (SIDES if changes else [step.side]))]
    missing = [step for step in needed if find(step.ref(context), context) is None and step.is_needed(context)]
    renewals = [Renew(step.data()) for step in own]
    stale = [change for step in renewals if not (change := step.first_change(Observation(find(step.ref(context), context)), context)).is_noop]
    if changes or missing or stale:
        deletions = [step for step in changes if isinstance(step, Update) and step.fields is None]
        first = [
            *(StandIn(step.data()) for step in missing if isinstance(step, MakeRelayPolicy)),
            *(step for step in changes if step not in deletions),
        ]
        steps = [*first, *(StandIn(step.data()) for step in needed), *renewals, *deletions, *(renewals if deletions else ())]
        is_wrong = bool(changes) or any(step.kind != MakeStandbyPolicy.kind for step in missing) or any(change.after is None for change in stale)
        text = "; ".join(copy.text for copy in copies if copy.steps) or f"The policies of the relays in {own[0].relay.namespace} are out of date"
        yield Outdated(text, steps, is_wrong)
    yield from (copy for copy in copies if not copy.steps)


def _of_service(creating: Step, paths: tuple[str, ...], context: Context) -> Iterator[Outdated]:
    if value_at(found := find(ref := creating.ref(context), context), MADE_BY_FIELD) and found is not None:
        spec = {**dict.fromkeys(rules_of(found)), **rules_of(unflatten(creating.sent_only(context)))}
        if not matches(found, fields := {path: value for path, value in spec.items() if path.startswith(paths)}):
            yield Outdated(f"{ref} is out of date", [Update(ref, fields)], is_wrong=False)


def _of_pods(secret: Step, workload: MakeRelay | MakeEntrance, context: Context) -> Iterator[Outdated]:
    """HAProxy reads its configuration only at its start."""
    ref, renewal, observed = workload.ref(context), Renew(secret.data()), context.get(secret.ref(context))
    if (found := find(ref, context)) is None or observed.object is None:
        return
    template, pod = found["spec"]["template"], workload.sent_only(context)["spec"]["template"]["spec"]
    known = value_at(observed.object, NODES_FIELD)
    unknown = [address for address in secret.sent_only(context)[NODES_FIELD].split() if address not in known.split()] if known else []
    problem = f"does not know the node {listed(unknown)}" if unknown else ""
    if isinstance(workload, MakeRelay) and not has_ports_and_labels(template, workload.relay):
        problem = "has other ports or labels than the app"
    has_program = contains(template["spec"]["containers"][0], {key: pod["containers"][0][key] for key in ("image", "command")})
    if problem or not has_program or value_at(found, _USUAL_REPLICAS) or not renewal.first_change(observed, context).is_noop:
        pods = int(value_at(found, _USUAL_REPLICAS) or 0) or found["spec"]["replicas"] if found["spec"]["replicas"] else 0
        steps = [Update(ref, {_USUAL_REPLICAS: str(pods)}), renewal, *_replacement(workload, template, pod, pods, context)]
        yield Outdated(f"{ref} {problem or 'has other settings than a new one'}", steps, is_wrong=bool(problem))


def _replacement(workload: MakeRelay | MakeEntrance, template: Fields, pod: Fields, pods: int, context: Context) -> Iterator[Step]:
    """A Deployment replaces its Pods itself. A ReplicaSet grows by the new Pods, and shrinks by the old ones."""
    ref, relay = workload.ref(context), workload.relay if isinstance(workload, MakeRelay) else None
    old, labels = pods_of(ref, context), {key: None for key in labels_of(template) if key not in (RELAY_LABEL, RELAY_STATE_LABEL)}
    fields: dict[str, object] = {f"spec.template.{COST}": str(int(value_at(template, COST) or 0) + 1)}
    fields |= {REPLICAS: len(old) + pods} if relay and pods else {}
    active = relay if labels_of(template).get(RELAY_STATE_LABEL) == ACTIVE else None
    fields |= flatten({**labels, **active.labels}, "spec.template.metadata.labels") if active else {}
    spec = {f"spec.template.spec.{key}": pod.get(key) for key in ("containers", "securityContext", "hostname", "subdomain")}
    yield StartNewPods(ref, fields, pods=pods, template=spec)
    for leaving in old if active and (active.is_headless or active.subdomain) else ():
        on_standby = flatten({**labels, RELAY_STATE_LABEL: STANDBY}, "metadata.labels")
        settle = _SETTLE + _TIME_TO_LIVE[ref.system] if leaving is old[-1] else 0.0
        yield Update(replace(ref, kind="Pod", name=leaving["metadata"]["name"]), on_standby, settle=settle)
    yield Update(ref, {_USUAL_REPLICAS: None, **({REPLICAS: pods} if pods else {})})
