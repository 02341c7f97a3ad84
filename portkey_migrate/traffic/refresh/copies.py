"""Finds where the cluster of a relay no longer has the policies, ports and workloads of its app. It reads only lists."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from portkey_migrate.apps.assignment.objects import labels_of
from portkey_migrate.apps.network.network_policies import Manifest, applies_to, digest_of_rules, rules_of
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.names import COPIED_RULES_FIELD, MADE_BY_FIELD, RELAY_LABEL, RELAY_STATE_LABEL, relay_name, to_name
from portkey_migrate.core.model import CLUSTERS, Ref, value_at
from portkey_migrate.core.model.relays import OTHER_SIDE, STANDBY, AppStandIn, Relay
from portkey_migrate.core.steps import Step
from portkey_migrate.traffic.refresh.steps import Update
from portkey_migrate.traffic.relays.discovery import service_selects
from portkey_migrate.traffic.relays.policies import policies_for
from portkey_migrate.traffic.stand_ins.discovery import find, read_stand_ins
from portkey_migrate.traffic.stand_ins.steps import StandInCopy

States = Mapping[str, Mapping[str, str]]  # by side, what `AppOnCluster.state` was at the move


class Outdated(NamedTuple):
    text: str
    steps: Sequence[Step] = ()  # (): only the operator can correct it, as the text says
    is_wrong: bool = True  # calls can fail, or be admitted against a policy


def changed_policies(relays: Sequence[Relay], near: str, states: States, context: Context) -> Iterator[Outdated]:
    """The policies of the relay's cluster decide who passes it. One stays if the owner has adjusted it there, or if it guards other Pods."""
    sides = near, OTHER_SIDE[near]
    places = {(relay.namespace, policy["metadata"]["name"]) for relay in relays for side in sides for policy in policies_for(context, side, relay)}
    for ref in (Ref(near, "NetworkPolicy", *place) for place in sorted(places)):
        copy, original = (find(replace(ref, system=side), context) for side in sides)
        now, copied = [digest_of_rules(policy) if policy else "" for policy in (copy, original)], value_at(copy, COPIED_RULES_FIELD)
        then = [states.get(side, {}).get(f"{ref.kind}/{ref.namespace}/{ref.name}", "") for side in sides]
        is_copy = now[0] in (copied, then[1]) if copy else bool(states) or near == "target"
        if now[1] in (now[0], copied) or now == then:
            continue
        text = f"NetworkPolicy {ref.namespace}/{ref.name} on {CLUSTERS[near]} is not as on {CLUSTERS[sides[1]]}"
        others = (pod for pod in context.list(near, "Pod", ref.namespace) if not value_at(pod, MADE_BY_FIELD) and not is_finished(pod))
        misses_relay = states and original and not any(applies_to(original, relay.labels) for relay in relays)  # whose labels are recorded
        if not is_copy or misses_relay or any(policy and applies_to(policy, labels_of(pod)) for pod in others for policy in (copy, original)):
            yield Outdated(f"{text}, and may differ on purpose. Change it there yourself", is_wrong=now[0] in (copied, then[0]))
        elif copy is None and near == "target":
            yield Outdated(text, [StandInCopy(ref.kind, ref.namespace, ref.name)])
        else:
            fields = {**dict.fromkeys(rules_of(copy or {})), **rules_of(original), COPIED_RULES_FIELD: now[1]} if original else None
            yield Outdated(text, [Update(ref, fields, creates=copy is None)])


def has_ports_and_labels(template: Manifest, relay: Relay) -> bool:
    ports = {(port["containerPort"], port.get("name", "")) for port in template["spec"]["containers"][0].get("ports") or ()}
    labels = {key: value for key, value in labels_of(template).items() if key not in (RELAY_LABEL, RELAY_STATE_LABEL)}
    wanted = {(port.number, port.name) for port in relay.ports}, {} if labels_of(template)[RELAY_STATE_LABEL] == STANDBY else relay.labels
    return (ports, labels) == wanted and template["spec"].get("subdomain", "") == relay.subdomain


def unused_relays(stand_in: AppStandIn, context: Context) -> Iterator[Outdated]:
    """Those that the Services of a stand-in select, and whose workload is gone. The relay of an app that has begun has a `pm-to` beside it."""
    used = context.remembered("relays in use", lambda: {(relay.namespace, relay.name) for app in read_stand_ins(context) for relay in app.relays})
    for ref in (ref for ref in stand_in.objects if ref.kind == "Service"):
        for found in context.list("target", "ReplicaSet", ref.namespace):
            name = labels_of(found).get(RELAY_LABEL, "")
            is_used = not name or (ref.namespace, name) in used or find(replace(ref, name=to_name(name)), context)
            if not is_used and service_selects(find(ref, context) or {}, labels_of(found["spec"]["template"])):
                parts = [replace(ref, kind=kind, name=relay_name(name)) for kind in ("ReplicaSet", "Secret", "NetworkPolicy")]
                parts += [Ref("source", kind, ref.namespace, to_name(name)) for kind in ("Service", "NetworkPolicy")]
                yield Outdated(f"{parts[0]} stands for no workload any more", [Update(part, None) for part in parts])


def changes_of(stand_in: AppStandIn, context: Context) -> Iterator[str]:
    """What the move of the app must not take over. It creates what is missing."""
    found = (*changed_policies(stand_in.relays, "target", {}, context), *unused_relays(stand_in, context))
    yield from (outdated.text for outdated in found if any(isinstance(step, Update) for step in outdated.steps))
    for relay in stand_in.relays:
        ref = Ref("target", "ReplicaSet", relay.namespace, relay_name(relay.name))
        if (template := value_at(find(ref, context), "spec.template")) and not has_ports_and_labels(template, relay):
            yield f"{ref} has other ports or labels than the app"
