"""Compares entrances, relays and their policies with what `migrate` would create now."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from portkey_migrate.core.cluster.context import Context, is_finished, is_ready
from portkey_migrate.core.cluster.names import COPIED_RULES_FIELD, MADE_BY_FIELD, RELAY_LABEL, RELAY_STATE_LABEL, relay_name, to_name
from portkey_migrate.core.cluster.workloads import REPLICAS, pod_spec
from portkey_migrate.core.model import CLUSTERS, AppInventory, Fields, Observation, Ref, Side, contains, flatten, matches, unflatten, value_at
from portkey_migrate.core.model.relays import ACTIVE, OF_ONE_POD, OTHER_SIDE, STANDBY, AppStandIn, Relay, RelayPort
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.objects import Object, ObjectMeta
from portkey_migrate.inspection.network.network_policies import applies_to, digest_of_rules, rules_of
from portkey_migrate.systems.kube.clients import KUBECTL
from portkey_migrate.traffic.recipe import TIME_TO_LIVE
from portkey_migrate.traffic.refresh.steps import COST, Renew, StartNewPods, Update
from portkey_migrate.traffic.relays.checks import selected_members
from portkey_migrate.traffic.relays.discovery import ports_of, service_selects
from portkey_migrate.traffic.relays.entrance import SIDES, MakeDetour, MakeEntrance, MakeEntranceSecret
from portkey_migrate.traffic.relays.haproxy import GRACE
from portkey_migrate.traffic.relays.objects import NODES_FIELD, own_pods
from portkey_migrate.traffic.relays.open_connections import keep_connections
from portkey_migrate.traffic.relays.policies import MakeRelayPolicy, MakeStandbyPolicy, MakeToPolicy, Policy, policies_for
from portkey_migrate.traffic.relays.steps import MakeRelay, MakeRelaySecret, MakeToService, Settle
from portkey_migrate.traffic.stand_ins.discovery import find, read_stand_ins, steps_of
from portkey_migrate.traffic.stand_ins.steps import StandIn, StandInCopy, caller_ports
from portkey_migrate.traffic.udp import steps as udp

#: Of a workload whose Pods are being replaced: its usual number of them. So the next command completes an interrupted replacement.
_USUAL_REPLICAS = r"metadata.annotations.portkey-migrate\.io/usual-replicas"
States = Mapping[str, Mapping[str, str]]  # by side, what `AppOnCluster.state` was at the move


class Outdated(NamedTuple):
    text: str
    steps: Sequence[Step] = ()  # (): only the operator can correct it, as the text says
    is_wrong: bool = True  # calls can fail, or be admitted against a policy


def of_stand_in(stand_in: AppStandIn, context: Context) -> Iterator[Outdated]:
    if not stand_in.is_complete:
        yield Outdated(f"Talos lacks a part of the stand-in of {stand_in.app}", [*steps_of(stand_in, context)])
    own = [step for relay in stand_in.relays for step in (MakeRelayPolicy("target", relay), MakeToPolicy("source", relay))]
    yield from _of_policies(own, [*changed_policies(stand_in.relays, "target", {}, context)], context)
    for relay in stand_in.relays:
        yield from _of_service(MakeToService("source", relay), ("spec.ports", "spec.selector"), context)
        yield from of_pods(MakeRelaySecret("target", relay), MakeRelay("target", relay), context)
    for ref in (ref for ref in stand_in.objects if ref.kind == "Service"):
        yield from _of_service(StandInCopy(ref.kind, ref.namespace, ref.name), ("spec.ports", "spec.selector"), context)
    yield from _unused_relays(stand_in, context)


def of_begun_app(inventory: AppInventory, serves: Side, states: States, context: Context) -> Iterator[Outdated]:
    """It keeps its relays and their labels, because its move and its rollback switch those that are recorded."""
    sides = SIDES if inventory.adoption is None else SIDES[:1]
    current = [{side: _with_ports(relay, side, inventory, context) for side in SIDES} for relay in inventory.relays]
    ways = [(side, relay[side], relay[OTHER_SIDE[side]]) for relay in current for side in sides]
    own: list[Policy] = [step(side, near) for side, near, _ in ways for step in (MakeRelayPolicy, MakeStandbyPolicy)]
    own += (MakeToPolicy(OTHER_SIDE[side], far) for side, _, far in ways)
    yield from _of_policies(own, [*changed_policies(inventory.relays, OTHER_SIDE[serves], states, context)], context)
    for side, near, far in ways:
        if find(ref := MakeRelay(side, near).ref(context), context) is None:
            yield Outdated(f"{ref} was deleted. Roll its app back `--to planned`, and move it again")
        for service in (MakeToService(OTHER_SIDE[side], far), *keep_connections(side, near)):
            yield from _of_service(service, ("spec.ports",), context)
        yield from of_pods(MakeRelaySecret(side, near), MakeRelay(side, near), context)
    yield from _of_udp(inventory, serves, context) if inventory.adoption is None else ()
    yield from dict.fromkeys(found for relay in inventory.relays for found in _left_to_the_owner(relay, serves, inventory, context))


def unready_on_talos(inventory: AppInventory, context: Context) -> Iterator[Outdated]:
    """For an app that K3s serves. A rollback ends without waiting for its relays."""
    for ref in (MakeRelay("target", relay).ref(context) for relay in inventory.relays):
        if not any(map(is_ready, own_pods(context, ref))):
            look = KUBECTL.line(context, "target", ref.namespace, "get", "pods")
            yield Outdated(f"{ref} has no ready Pod, so users and callers on Talos do not reach its app. Look at `{look}`")


def _of_udp(inventory: AppInventory, serves: Side, context: Context) -> Iterator[Outdated]:
    """The node to which a Service forwards can be off or gone, and an apply of the app's manifest ends the forwarding."""
    near = OTHER_SIDE[serves]
    for service in udp.forwarded_services(inventory):
        step = udp.MakeUdpSlice(near, *service)
        fields = {"endpoints": udp.endpoints_on(context, serves)}
        if not matches(context.get(ref := step.ref(context)).object, fields):
            yield Outdated(f"{ref} does not forward UDP to the right {CLUSTERS[serves]} node", [step, Update(ref, fields)])
    for diversion in udp.diversions(udp.DivertUdp, near, inventory):
        found = find(ref := diversion.ref(context), context)
        if found is not None and not matches(found, udp.diverted(found)):
            own = diversion.desired(Observation(found), context) or {}
            yield Outdated(f"{ref} no longer forwards UDP", [Update(ref, {**own, **udp.diverted(found)})])


def _left_to_the_owner(relay: Relay, serves: Side, inventory: AppInventory, context: Context) -> Iterator[Outdated]:
    for member, found in selected_members(relay, serves, inventory, context):
        if (relay.hostname or relay.selector.keys() & OF_ONE_POD) and (pods := value_at(found, REPLICAS)) != member.replicas:
            what = f"{member.name} has {pods} replicas on {CLUSTERS[serves]}, and relays for {member.replicas}"
            yield Outdated(f"{what}. Scale it back, or roll back `--to planned` and move it again")
    for service in (service for service in context.list(serves, "Service", relay.namespace) if service_selects(service, relay.labels)):
        other = find(ref := Ref(OTHER_SIDE[serves], "Service", relay.namespace, ObjectMeta(service).name), context)
        if RELAY_LABEL not in ObjectMeta(service).labels and caller_ports(unflatten(udp.restored(other))) != caller_ports(service):
            yield Outdated(f"{ref} lacks the ports that it has on {CLUSTERS[serves]}. Change it if callers need them", is_wrong=False)


def changed_policies(relays: Sequence[Relay], near: str, states: States, context: Context) -> Iterator[Outdated]:
    """The policies of the relay's cluster decide who passes it. One stays if the owner has adjusted it there, or if it guards other Pods."""
    sides = near, OTHER_SIDE[near]
    places = {(relay.namespace, ObjectMeta(policy).name) for relay in relays for side in sides for policy in policies_for(context, side, relay)}
    for ref in (Ref(near, "NetworkPolicy", *place) for place in sorted(places)):
        copy, original = (find(replace(ref, system=side), context) for side in sides)
        now, copied = [digest_of_rules(policy) if policy else "" for policy in (copy, original)], value_at(copy, COPIED_RULES_FIELD)
        copied = now[0] if near == "target" and now[0] == value_at(original, COPIED_RULES_FIELD) else copied  # K3s has got it before a rollback
        then = [states.get(side, {}).get(f"{ref.kind}/{ref.namespace}/{ref.name}", "") for side in sides]
        is_copy = now[0] in (copied, then[1]) if copy else bool(states) or near == "target"
        if now[1] in (now[0], copied) or now == then:
            continue
        text = f"NetworkPolicy {ref.namespace}/{ref.name} on {CLUSTERS[near]} differs from the one on {CLUSTERS[sides[1]]}"
        others = (pod for pod in context.list(near, "Pod", ref.namespace) if not value_at(pod, MADE_BY_FIELD) and not is_finished(pod))
        misses_relay = states and original and not any(applies_to(original, relay.labels) for relay in relays)  # whose labels are recorded
        if not is_copy or misses_relay or any(policy and applies_to(policy, ObjectMeta(pod).labels) for pod in others for policy in (copy, original)):
            yield Outdated(f"{text}, and may differ on purpose. Change it there yourself", is_wrong=now[0] in (copied, then[0]))
        elif copy is None and near == "target":
            yield Outdated(text, [StandInCopy(ref.kind, ref.namespace, ref.name)])
        else:
            fields = {**dict.fromkeys(rules_of(copy or {})), **rules_of(original), COPIED_RULES_FIELD: now[1]} if original else None
            yield Outdated(text, [Update(ref, fields, creates=copy is None)])


def _has_ports_and_labels(template: Object, relay: Relay) -> bool:
    ports = {(port["containerPort"], port.get("name", "")) for port in template["spec"]["containers"][0].get("ports") or ()}
    labels = {key: value for key, value in ObjectMeta(template).labels.items() if key not in (RELAY_LABEL, RELAY_STATE_LABEL)}
    wanted = {(port.number, port.name) for port in relay.ports}, {} if ObjectMeta(template).labels[RELAY_STATE_LABEL] == STANDBY else relay.labels
    return (ports, labels) == wanted and template["spec"].get("subdomain", "") == relay.subdomain


def _unused_relays(stand_in: AppStandIn, context: Context) -> Iterator[Outdated]:
    """Those that the Services of a stand-in select, and whose workload is gone. The relay of an app that has begun has a `pm-to` beside it."""
    used = context.remembered("relays in use", lambda: {(relay.namespace, relay.name) for app in read_stand_ins(context) for relay in app.relays})
    for ref in (ref for ref in stand_in.objects if ref.kind == "Service"):
        for found in context.list("target", "ReplicaSet", ref.namespace):
            name = ObjectMeta(found).labels.get(RELAY_LABEL, "")
            is_used = not name or (ref.namespace, name) in used or find(replace(ref, name=to_name(name)), context)
            if not is_used and service_selects(find(ref, context) or {}, ObjectMeta(found["spec"]["template"]).labels):
                parts = [replace(ref, kind=kind, name=relay_name(name)) for kind in ("ReplicaSet", "Secret", "NetworkPolicy")]
                parts += [Ref("source", kind, ref.namespace, to_name(name)) for kind in ("Service", "NetworkPolicy")]
                yield Outdated(f"{parts[0]} no longer stands in for any workload", [Update(part, None) for part in parts])


def changes_of(stand_in: AppStandIn, context: Context) -> Iterator[str]:
    """What the move of the app must not take over. It creates what is missing."""
    found = (*changed_policies(stand_in.relays, "target", {}, context), *_unused_relays(stand_in, context))
    yield from (outdated.text for outdated in found if any(isinstance(step, Update) for step in outdated.steps))
    for relay in stand_in.relays:
        ref = Ref("target", "ReplicaSet", relay.namespace, relay_name(relay.name))
        if (template := value_at(find(ref, context), "spec.template")) and not _has_ports_and_labels(template, relay):
            yield f"{ref} has different ports or labels than the app"


def _with_ports(relay: Relay, side: Side, inventory: AppInventory, context: Context) -> Relay:
    """With the ports that the workload has got on either cluster, as the Services of `side` ask for them. A name keeps its number."""
    ports = [*relay.ports]
    for cluster in SIDES:
        services = (service for service in context.list(cluster, "Service", relay.namespace) if RELAY_LABEL not in ObjectMeta(service).labels)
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
        steps: list[Step] = [StandIn(step.data()) for step in missing if isinstance(step, MakeRelayPolicy)]  # a new policy can restrict egress
        steps += [*(step for step in changes if step not in deletions), *(StandIn(step.data()) for step in needed), *renewals]
        steps += [*deletions, *renewals] if deletions else []
        is_wrong = bool(changes) or any(step.kind != MakeStandbyPolicy.kind for step in missing) or any(change.after is None for change in stale)
        text = "; ".join(copy.text for copy in copies if copy.steps) or f"The policies of the relays in {own[0].relay.namespace} are out of date"
        yield Outdated(text, steps, is_wrong)
    yield from (copy for copy in copies if not copy.steps)


def _of_service(creating: Step, paths: tuple[str, ...], context: Context) -> Iterator[Outdated]:
    if value_at(found := find(ref := creating.ref(context), context), MADE_BY_FIELD) and found is not None:
        spec = {**dict.fromkeys(rules_of(found)), **rules_of(unflatten(creating.sent_only(context)))}
        if not matches(found, fields := {path: value for path, value in spec.items() if path.startswith(paths)}):
            yield Outdated(f"{ref} is out of date", [Update(ref, fields)], is_wrong=False)


def of_entrances(context: Context) -> Iterator[Outdated]:
    """A detour changes its port after the Pods, because only new ones listen there."""
    for side in SIDES:
        yield from of_pods(MakeEntranceSecret(side), MakeEntrance(side), context)
        detour = MakeDetour(side)
        if fields := detour.correction(context):
            ref = detour.ref(context)
            yield Outdated(f"{ref} is out of date", [Update(ref, fields)], is_wrong=False)


def of_pods(secret: Step, workload: MakeRelay | MakeEntrance, context: Context) -> Iterator[Outdated]:
    """HAProxy reads its configuration only at its start."""
    ref, renewal, observed = workload.ref(context), Renew(secret.data()), context.get(secret.ref(context))
    if (found := find(ref, context)) is None or observed.object is None:
        return
    template, pod = found["spec"]["template"], workload.sent_only(context)["spec"]["template"]["spec"]
    known = value_at(observed.object, NODES_FIELD)
    unknown = [address for address in secret.sent_only(context)[NODES_FIELD].split() if address not in known.split()] if known else []
    problem = f"does not know the node {listed(unknown)}" if unknown else ""
    if isinstance(workload, MakeRelay) and not _has_ports_and_labels(template, workload.relay):
        problem = "has different ports or labels than the app"
    has_program = contains(template["spec"]["containers"][0], {key: pod["containers"][0][key] for key in ("image", "command")})
    is_unfinished = value_at(found, _USUAL_REPLICAS) or (isinstance(workload, MakeRelay) and has_kept_old_pods(found, own_pods(context, ref)))
    if problem or not has_program or is_unfinished or not renewal.first_change(observed, context).is_noop:
        pods = value_at(found, REPLICAS) and (int(value_at(found, _USUAL_REPLICAS) or 0) or value_at(found, REPLICAS))  # a stopped relay stays so
        steps = [Update(ref, {_USUAL_REPLICAS: str(pods)}), renewal, *_replacement(workload, template, pod, pods, context)]
        yield Outdated(f"{ref} {problem or 'has different settings than a new one'}", steps, is_wrong=bool(problem))


def has_kept_old_pods(replica_set: Object, pods: Sequence[Object]) -> bool:
    """Whether a ReplicaSet has ended new Pods in place of old ones, which still run with an earlier configuration."""
    staying = [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]
    new = [pod for pod in staying if value_at(pod, COST) == value_at(replica_set, f"spec.template.{COST}")]
    return len(new) < min(len(staying), int(value_at(replica_set, REPLICAS) or 0))


def _replacement(workload: MakeRelay | MakeEntrance, template: Fields, pod: Fields, pods: int, context: Context) -> Iterator[Step]:
    """A Deployment replaces its Pods itself. A ReplicaSet grows by the new Pods, and shrinks by the old ones."""
    ref, relay = workload.ref(context), workload.relay if isinstance(workload, MakeRelay) else None
    old = [ObjectMeta(pod).name for pod in own_pods(context, ref) if "deletionTimestamp" not in pod["metadata"]]
    labels = {key: None for key in ObjectMeta(template).labels if key not in (RELAY_LABEL, RELAY_STATE_LABEL)}
    fields: dict[str, object] = {f"spec.template.{COST}": str(int(value_at(template, COST) or 0) + 1)}
    fields |= {REPLICAS: len(old) + pods} if relay and pods else {}
    active = relay if ObjectMeta(template).labels.get(RELAY_STATE_LABEL) == ACTIVE else None
    fields |= flatten({**labels, **active.labels}, "spec.template.metadata.labels") if active else {}
    spec = {f"spec.template.spec.{key}": pod.get(key) for key in ("containers", "securityContext", "hostname", "subdomain")}
    yield StartNewPods(ref, fields, pods=pods, template=spec)
    if active and (active.is_headless or active.subdomain):  # callers have the addresses of the old Pods in their caches
        yield from (Update(replace(ref, kind="Pod", name=name), flatten({**labels, RELAY_STATE_LABEL: STANDBY}, "metadata.labels")) for name in old)
        yield Settle(workload.side, active, TIME_TO_LIVE[workload.side] + GRACE, "stop")
    yield Update(ref, {_USUAL_REPLICAS: None, **({REPLICAS: pods} if pods else {})})
