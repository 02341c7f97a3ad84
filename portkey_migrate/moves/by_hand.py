"""Finds the apps that the operator has moved or deleted without `migrate`, and reads the inventory of a moved one from Talos."""

from collections.abc import Collection, Sequence
from dataclasses import replace

from portkey_migrate.apps.fence_policy import with_fences
from portkey_migrate.apps.workloads.members import Workload, members_of, read_workloads
from portkey_migrate.core.cluster.context import Context, is_finished
from portkey_migrate.core.cluster.names import own_name, relay_name
from portkey_migrate.core.cluster.workloads import BUILT_IN, WORKLOADS
from portkey_migrate.core.errors import Blocked, Refused
from portkey_migrate.core.hints import Fix, Hint
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import App, AppInventory, Host, Ref, Selector, matches
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.core.model.inventory import BY_POLICY, NO_FENCE, Adoption
from portkey_migrate.core.model.relays import Relay
from portkey_migrate.core.text import listed
from portkey_migrate.inspection.assignment.assignment import Assignment, assign
from portkey_migrate.inspection.assignment.objects import ClusterObjects, read_cluster, unmarked
from portkey_migrate.inspection.assignment.reading import read_assignment, refuse
from portkey_migrate.inspection.network.route_addresses import current_address, object_if_served
from portkey_migrate.traffic.relays.discovery import read_relays, service_selects
from portkey_migrate.traffic.routes import read_hosts


def refuse_if_moved_or_gone(app: App, context: Context) -> None:
    """Raises `Blocked` for an app that does not run on K3s because it runs on Talos, or because K3s has none of its workloads."""
    on_k3s = read_assignment(context, app)
    if on_k3s.unread or _running(app, on_k3s):
        return
    assigned = on_k3s.apps[app.name]
    if context.has_target and "target" in context.identity and (running := _running(app, _on_talos(app, assigned.workloads, context))):
        refuse(app, f"it runs on Talos already ({_named(running)}), and not on K3s", Fix(to_copy=f"migrate adopt app {app.name}"))
    if not assigned.workloads and assigned.problems and all(problem.is_not_found for problem in assigned.problems):
        what, fix, _ = assigned.problems[0]
        refuse(app, f"it no longer exists on K3s: {what}", Fix(f"{fix}, or if it was deleted", f"migrate forget app {app.name}"))


def refuse_unless_gone(app: App, recorded: AppInventory | None, context: Context, *, is_on_talos: bool) -> None:
    """Raises `Refused` if a cluster runs the app, or if the one that should run it still has one of its workloads."""
    on_k3s = read_assignment(context, app) if "source" in context.sides else None
    of_k3s = on_k3s.apps[app.name].workloads if on_k3s is not None else ()
    on_talos = _on_talos(app, of_k3s or _keys_of(recorded), context) if context.has_target else None
    for cluster, assignment in (("K3s", on_k3s), ("Talos", on_talos)):
        if assignment is not None and (unread := sorted(set(BUILT_IN) & set(assignment.unread))):
            raise Refused(f"it is unknown whether {app.name} is gone: {cluster} does not list {listed(unread)}", hint="migrate roles")
    if on_talos is not None and (running := _running(app, on_talos)):
        hint = "migrate status" if is_on_talos else f"migrate adopt app {app.name}"
        raise Refused(f"{app.name} is not gone: Talos runs {_named(running)}", hint=hint)
    left = {"K3s": _running(app, on_k3s) if on_k3s is not None and is_on_talos else of_k3s}
    left["Talos"] = on_talos.apps[app.name].workloads if on_talos is not None and is_on_talos else ()
    for cluster, workloads in left.items():
        if workloads:
            why = "to give it up, delete it there first" if is_on_talos else "to give it up, delete it there, or leave it behind in the plan"
            raise Refused(f"{app.name} is not gone: {cluster} has {_named(workloads)}", why=why, hint="migrate inventory")


def read_adopted(app: App, context: Context) -> AppInventory:
    """The app as Talos has it. Raises `Refused` unless it runs there with all its workloads and hosts, and is stopped on K3s."""
    _ = context.systems["target"]  # raises `NoTarget`
    on_k3s = read_assignment(context, app) if "source" in context.sides else None
    again = f"migrate adopt app {app.name}"
    if on_k3s is not None and (unread := sorted({*BUILT_IN, "Pod"} & set(on_k3s.unread))):
        raise Refused(f"it is unknown whether {app.name} runs on K3s, which does not list {listed(unread)}", hint="migrate roles")
    if on_k3s is not None and (running := _running(app, on_k3s)):
        why = "two copies could write to the same data. Stop it on K3s, and make sure that Talos has its newest data"
        raise Refused(f"{app.name} still runs on K3s: {_named(running)}", why=why, hint=again)
    on_talos = _on_talos(app, (on_k3s.apps[app.name].workloads if on_k3s is not None else ()) or _keys_of(context.inventory), context)
    problems = on_talos.apps[app.name].problems
    if problems or not _running(app, on_talos):
        why = f"on Talos, {problems[0].what}" if problems else "all its workloads are stopped there"
        raise Refused(f"{app.name} does not run on Talos as it did on K3s", why=why, hint=Hint(again, "when it does"))
    workloads = _workloads(app, on_talos)
    hosts = read_hosts(app, on_talos, workloads, _as_if_talos_were_k3s(context))
    of_k3s = read_hosts(app, on_k3s, _workloads(app, on_k3s), context) if on_k3s is not None else ()
    if missing := sorted({host.name for host in of_k3s} - {host.name for host in hosts}):
        why = "create the route on Talos, or delete it on K3s if nobody needs it"
        raise Refused(f"Talos has no route to {app.name} for {listed(missing)}", why=why, hint=again)
    relays, assigned = read_relays(workloads, on_talos), on_talos.apps[app.name]
    stand_ins = [(relay.namespace, relay_name(relay.name)) for relay in relays]
    inventory = AppInventory(
        applications=(),
        members=members_of(workloads),
        hosts=(),
        secrets=(),
        source_address="",
        target_address="",
        platforms=context.plan.platforms,
        owned=tuple(map(str, assigned.owned)),
        shared=tuple(map(str, assigned.shared)),
        own_name=own_name(app.name),
        fences={"source": NO_FENCE, "target": NO_FENCE},
        strategy=app.strategy,
        adoption=Adoption(tuple("/".join(place) for place in stand_ins if context.exists(Ref("target", "ReplicaSet", *place)))),
    )
    if on_k3s is not None and app.moves_alone:
        inventory = _with_k3s(app, inventory, relays, on_k3s, context)
    return replace(inventory, hosts=tuple(_with_addresses(host, inventory, context) for host in hosts))


def _with_k3s(app: App, inventory: AppInventory, relays: Sequence[Relay], on_k3s: Assignment, context: Context) -> AppInventory:
    """With a fence on K3s, and with the relays that a Service there selects. A quota would also block the neighbours of the app."""
    if not all(ObjectKey("Namespace", "", namespace) in on_k3s.objects for namespace in inventory.namespaces):
        return inventory
    fenced = with_fences(app.name, inventory, context)
    services = on_k3s.index.of_kind("Service")
    selected = [
        replace(relay, source_nodes=())
        for relay in relays
        if any(key.namespace == relay.namespace and service_selects(on_k3s.objects[key], relay.labels) for key in services)
    ]
    return replace(
        fenced, fences={"source": BY_POLICY if fenced.fences["source"] == BY_POLICY else NO_FENCE, "target": NO_FENCE}, relays=tuple(selected)
    )


def _with_addresses(host: Host, inventory: AppInventory, context: Context) -> Host:
    """A host has an address on K3s only if a relay will serve it there."""
    is_relayed = inventory.relays and object_if_served(context, host.ref("source"))
    return replace(host, source_address=current_address(context, "source", host) if is_relayed else "", target_address=host.source_address)


def _running(app: App, assignment: Assignment) -> list[ObjectKey]:
    """The workloads that have a Pod, also a Terminating one, or that are not stopped."""

    def runs(key: ObjectKey) -> bool:
        pods = (assignment.objects[part] for part in (key, *assignment.index.children.get(key, ())) if part.kind == "Pod")
        is_on = key.kind in WORKLOADS and not matches(assignment.objects[key], WORKLOADS[key.kind].stopped)
        return is_on or not all(map(is_finished, pods))

    return [key for key in assignment.apps[app.name].workloads if runs(key)]


def _workloads(app: App, assignment: Assignment) -> list[Workload]:
    """An app is often moved by hand because `migrate` cannot stop its operator. Then the workloads count that the operator has created."""
    try:
        return read_workloads(app, assignment)
    except Blocked:
        keys = (part for key in assignment.apps[app.name].workloads for part in (key, *assignment.index.children.get(key, ())))
        return [Workload(key.kind, key.namespace, assignment.objects[key]) for key in keys if key.kind in BUILT_IN]


def _keys_of(inventory: AppInventory | None) -> list[ObjectKey]:
    return [ObjectKey(member.kind, member.namespace, member.name) for member in (inventory.members if inventory is not None else ())]


def _on_talos(app: App, workloads: Collection[ObjectKey], context: Context) -> Assignment:
    """The objects of Talos, with this app alone. `workloads`: those that it had on K3s; without any, the plan selects them."""
    plan = _as_if_talos_were_k3s(context).plan
    if workloads:
        app = replace(app, members=(), select=tuple(Selector(key.namespace, names=(f"{key.kind}/{key.name}",)) for key in workloads))
    cluster = read_cluster(context, "target")
    # The app can use the Service of its stand-in, and all that was prepared for it.
    manifests = (manifest if key.name.startswith("pm-") else unmarked(manifest) for key, manifest in cluster.items())
    objects = ClusterObjects(manifests, cluster.kinds, cluster.unread)
    return assign(objects, replace(plan, apps={app.name: app}, leave_behind={}))


def _as_if_talos_were_k3s(context: Context) -> Context:
    """Discovery reads the side `source`."""
    plan = replace(context.plan, source=context.plan.target)
    systems = dict.fromkeys(("source", "target"), context.systems["target"])
    products = dict.fromkeys(systems, context.products.get("target", ()))
    return Context(
        context.subject, context.key, context.clock, systems, context.fetcher, context.runner, migration=NothingBegun(), plan=plan, products=products
    )


def _named(workloads: Sequence[ObjectKey]) -> str:
    return listed([f"{key.kind} {key.namespace}/{key.name}" for key in workloads])
