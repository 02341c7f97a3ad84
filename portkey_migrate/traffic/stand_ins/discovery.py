"""Finds the stand-ins of the planned apps, and the steps for those that Talos lacks.

Only apps of the plan get one. Talos has a platform of its own, whose Services have the same names as those of K3s.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from portkey_migrate.apps.workloads.members import read_workloads
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.named_addresses import networks_in
from portkey_migrate.core.cluster.names import MADE_BY_FIELD, is_relay, relay_name
from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.items import Item
from portkey_migrate.core.model import App, AppInventory, Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.relays import BY_RELAYS, AppStandIn
from portkey_migrate.core.steps import Step
from portkey_migrate.inspection.assignment.assignment import Assignment
from portkey_migrate.inspection.assignment.objects import ObjectMeta
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.network.cluster_networks import networks_of_nodes
from portkey_migrate.inspection.network.network_policies import applies_to, is_other_policy, namespace_keys
from portkey_migrate.traffic.recipe import way_from
from portkey_migrate.traffic.relays.discovery import read_relays
from portkey_migrate.traffic.stand_ins.steps import COPIED_KINDS, AddStandIns, StandIn, StandInCopy, StandInNamespace


def read_stand_ins(context: Context) -> Sequence[AppStandIn]:
    """Those of all apps that run on K3s and have a Service. It needs one list for each kind, whatever the number of apps."""

    def read() -> list[AppStandIn]:
        apps = [app for app in context.plan.apps.values() if app.called and not app.installed]
        assignment = read_assignment(context)
        return [stand_in for app in apps if (stand_in := _stand_in_of(app, assignment, context)) is not None]

    return context.remembered("stand-ins", read) if context.has_target else ()


def with_stand_ins(part: Sequence[Item], context: Context) -> list[Item]:
    """The items of a transition, with the steps of the missing stand-ins in the place of `AddStandIns`."""
    names = {item.name for item in part}
    return [
        expanded
        for item in part
        for expanded in ([step for step in _missing_steps(context) if step.name not in names] if isinstance(item, AddStandIns) else [item])
    ]


def _missing_steps(context: Context) -> list[Step]:
    """The moving app gets one too, so that it stays when that app is rolled back before the others."""
    missing = [stand_in for stand_in in read_stand_ins(context) if not stand_in.is_complete and not stand_in.problem]
    steps: list[Step] = [*map(StandInNamespace, _unlabelled_namespaces(context))] if context.has_target else []
    steps += (step for stand_in in missing for step in steps_of(stand_in, context))
    return list({step.name: step for step in steps}.values())


def steps_of(stand_in: AppStandIn, context: Context) -> Iterator[Step]:
    """The relays of other apps have one Pod: Talos often begins with one node, and gets a relay for each app at once."""
    yield from map(StandInNamespace, stand_in.namespaces)
    yield from (StandInCopy(ref.kind, ref.namespace, ref.name) for ref in stand_in.objects)
    for relay in (relay if f"app/{stand_in.app}" == context.subject else replace(relay, replicas=1) for relay in stand_in.relays):
        yield from (StandIn(step.data()) for step in way_from("target", relay))


def _stand_in_of(app: App, assignment: Assignment, context: Context) -> AppStandIn | None:
    assigned, subject = assignment.apps[app.name], f"app/{app.name}"
    if context.migration.reached(subject, "prepared"):
        inventory = context.migration.recorded(subject)
        is_unreachable = isinstance(inventory, AppInventory) and inventory.traffic != BY_RELAYS and not context.migration.reached(subject, "routed")
        return AppStandIn(app.name, problem="an earlier release prepared it without relays") if is_unreachable else None
    keys = [*assigned.of_kind(*COPIED_KINDS), *(key for key in assigned.created if key.kind == "Service")]
    if not any(key.kind == "Service" for key in keys):
        return None
    keys += [endpoints for key in keys if (endpoints := assignment.external.endpoints_of(key))]
    try:
        relays = read_relays(read_workloads(app, assignment), assignment)
    except Blocked:
        return AppStandIn(app.name, problem="`migrate` cannot move it")
    # Whoever owns them: without one, the relay would admit callers that K3s refuses.
    guards = [(key, relay) for relay in relays for key in assignment.index.of_kind("NetworkPolicy") if key.namespace == relay.namespace]
    policies = {key for key, relay in guards if applies_to(assignment.objects[key], relay.labels)}
    keys = sorted({*(key for key in keys if key.kind != "NetworkPolicy"), *policies}, key=lambda key: (COPIED_KINDS.index(key.kind), key))
    objects = tuple(key.ref("target") for key in keys)
    replica_sets = [Ref("target", "ReplicaSet", relay.namespace, relay_name(relay.name)) for relay in relays]
    is_complete = all(find(ref, context) is not None for ref in (*objects, *replica_sets))
    problem = "" if is_complete else next(_problems(objects, [*assigned.owned, *assigned.shared], assignment, context), "")
    return AppStandIn(app.name, objects, relays, is_complete, problem=problem)


def _problems(objects: Sequence[Ref], of_app: Sequence[ObjectKey], assignment: Assignment, context: Context) -> Iterator[str]:
    """What would lead calls of Talos' own programs to K3s, shut these programs out, or admit more callers than K3s does."""
    yield from (f"its {key.kind} {key.name} is copied only with the app" for key in of_app if is_other_policy(key.kind))
    for ref in objects:
        found = find(ref, context)
        is_external = ObjectKey(ref.kind, ref.namespace, ref.name) in assignment.external.keys  # it selects no relay
        if ref.kind == "Service" and found is not None and not value_at(found, MADE_BY_FIELD) and not is_external:
            yield f"Talos has a Service {ref.namespace}/{ref.name} of its own"
        if is_external and found is None and _leads_to_a_pod(ObjectKey(ref.kind, ref.namespace, ref.name), assignment):
            yield f"its Service {ref.name} points to an IP address in the Pod CIDR, which any Pod on Talos can have"
        if ref.kind == "NetworkPolicy" and found is None:
            policy = assignment.objects[ObjectKey(ref.kind, ref.namespace, ref.name)]
            pods = (pod for pod in context.list("target", "Pod") if ObjectMeta(pod).namespace == ref.namespace and not is_relay(pod))
            if any(applies_to(policy, ObjectMeta(pod).labels) for pod in pods):
                yield f"its NetworkPolicy {ref.name} would also apply to Pods that Talos has in namespace {ref.namespace}"


def _leads_to_a_pod(service: ObjectKey, assignment: Assignment) -> bool:
    of_nodes = networks_of_nodes(assignment.index.list("source", "Node"))
    return any(any(map(address.subnet_of, of_nodes)) for address in networks_in(str(assignment.external.destinations(service))))


def _unlabelled_namespaces(context: Context) -> list[str]:
    """The namespaces that Talos has without a label by which policies admit them, such as `name: kube-system` for DNS."""
    assignment = read_assignment(context)
    keys = {key for policy in assignment.index.of_kind("NetworkPolicy") for key in namespace_keys(assignment.objects[policy])}
    keys.discard("kubernetes.io/metadata.name")
    wanted = {key.name: keys.intersection(ObjectMeta(assignment.objects[key]).labels) for key in assignment.index.of_kind("Namespace")}
    found = {name: context.get(Ref("target", "Namespace", "", name)).object for name, labels in wanted.items() if labels}
    return [name for name, namespace in found.items() if namespace is not None and wanted[name].difference(ObjectMeta(namespace).labels)]


def find(ref: Ref, context: Context) -> Mapping[str, Any] | None:
    def by_place() -> dict[tuple[str, str], Mapping[str, Any]]:
        return {(ObjectMeta(found).namespace, ObjectMeta(found).name): found for found in context.list(ref.system, ref.kind)}

    return context.remembered(f"{ref.system} {ref.kind} by place", by_place).get((ref.namespace, ref.name))
