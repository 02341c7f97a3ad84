"""Checks that nothing is lost when a machine leaves K3s, or when K3s ends with its last server."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, partial

from portkey_migrate.core.checks import check
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, NotServed
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.hints import Fix
from portkey_migrate.core.leaving_behind import lines_to_leave
from portkey_migrate.core.model import EXPORTED, AppInventory, Inventory, Node, Plan, value_at
from portkey_migrate.core.model.hardware import Hardware
from portkey_migrate.core.model.results import CheckResult, Marks, block, ok, unknown, worst_of
from portkey_migrate.core.text import listed
from portkey_migrate.data.discovery import list_mounts
from portkey_migrate.inspection.assignment.objects import CLAIM, Object
from portkey_migrate.inspection.assignment.reading import read_assignment
from portkey_migrate.inspection.nodes.machine_data import CLAIMS, HOST_PATHS, Data, MachineData
from portkey_migrate.inspection.storage.longhorn import show_replicas
from portkey_migrate.machines.k3s.other_files import other_files
from portkey_migrate.machines.longhorn_drain import another_replica, way_past_a_last_replica
from portkey_migrate.machines.own_node import own_node
from portkey_migrate.machines.talos.installation import k3s_machines

# ---- before a machine gets Talos ----
# All its data must have a copy elsewhere, unless the plan leaves it behind.

_SHOWN = 8
_SOURCES = "facts/k3s#what-k3s-brings-along, facts/k3s#files-beside-k3s, facts/kubernetes#data-on-a-nodes-disk"


@check(scenario="data-on-node-disk", reads=("source", "target"), sources=_SOURCES, causes=("local-data", "order"), warns_ahead=False)
def node_disk_has_no_data(context: Context) -> CheckResult:
    """All data on the node, also outside Kubernetes, was copied or exported, has a healthy replica that stays, or the plan leaves it behind."""
    node = own_node(context)
    plan = context.plan
    # If everything moves at once, K3s ends with the first machine, and nothing can be read from the others any more.
    machines = plan.k3s_machines if node.all_at_once else {node.name}
    state = EXPORTED if node.all_at_once else "committed"
    moved = [name for name in plan.apps if context.migration.reached(f"app/{name}", state)]
    found = data_on(context, machines)
    inventories = {name: context.migration.recorded(f"app/{name}") for name in moved}
    is_drained = not node.all_at_once and context.machine is not None and not context.machine.is_last_server
    elsewhere = replicas_elsewhere(context, found, node.name) if is_drained else {}
    found = [data for data in found if not elsewhere.get(data)]
    # In an all-at-once migration the other files were judged before the downtime, while K3s could say which are its own.
    hardware = None if node.all_at_once or node.new is not None or context.machine is None else context.machine.hardware
    others, unread = _beside_k3s(context, [(node, context.machine.address, hardware)] if context.machine and hardware else [])
    found += others
    result = _judge(context, found, machines, inventories)
    if result.passes and unread is not None:
        return unread
    if is_drained and (ending := [name for name, inventory in inventories.items() if any(was_copied(data, inventory) for data in found)]):
        result = _with_note(result, f"Without the volumes on {node.name}, {listed(ending, _SHOWN)} cannot return to K3s.")
    if result.passes:
        return _with_replicas(context, result, elsewhere, node.name) if not context.key else result
    # Nobody may be advised to give up data that an app of the plan is still going to take along.
    expected, _ = _expected(context, (name for name, app in plan.apps.items() if (app.copies or app.keeps_disks) and name not in moved))
    later = _judge(context, found, machines, inventories | expected)
    wait = Fix(f"the apps with this data have to be {state} first. To go on with the plan", "migrate advance")
    result = result.changed(fix=wait).until("app") if later.passes else later
    if all(elsewhere.values()):
        return result
    advice = "a Longhorn volume may stay if another node that is Ready and not cordoned has a healthy replica:"
    first, *rest = result.fixes or [Fix()]
    commands = another_replica(context, node.name, [data.name for data in elsewhere if not elsewhere[data]])
    fix = [Fix(advice), show_replicas(context, "source"), *commands, replace(first, text=f"Otherwise, {first.text}"), *rest]
    why = f"No other node is known to keep a healthy replica of {listed([data.name for data in elsewhere if not elsewhere[data]], _SHOWN)}"
    return result.changed(message=f"{result.message}. {why}", fix=fix, settled_by=result.settled_by or "time")


def _beside_k3s(context: Context, nodes: Iterable[tuple[Node, str, Hardware]]) -> tuple[list[Data], CheckResult | None]:
    """The data that no object shows, and a refusal if a node could not be read."""
    found = []
    refusals = []
    for node, address, hardware in nodes:
        if hardware.unread:
            refusals.append(unknown(hardware.unread, Fix(to_copy="migrate doctor"), cluster="source"))
            continue
        read = partial(other_files, context, node, address, hardware, data_on(context, {node.name}))
        data, refusal = context.remembered(f"other files of {node.name}", read)
        found += data
        refusals += [refusal] if refusal is not None else []
    return found, worst_of(refusals, refusals[0]) if refusals else None


def replicas_elsewhere(context: Context, found: Sequence[Data], machine: str) -> dict[Data, frozenset[str]]:
    """For each Longhorn volume, the other machines with a healthy replica. A cordoned one does not count, because it can be leaving too."""
    cordoned = {node["metadata"]["name"] for node in context.list("source", "Node") if value_at(node, "spec.unschedulable")}
    return {data: data.replicas - cordoned - {machine} for data in found if data.replicas is not None}


def last_replicas(context: Context, machine: str) -> CheckResult:
    """Whether each Longhorn volume of K3s that is still needed has a healthy replica without this machine, which has left K3s."""
    alone = [data for data in data_on(context, {machine}) if data.replicas is not None and not data.replicas - {machine}]
    moved = {name: context.migration.recorded(f"app/{name}") for name in context.plan.apps if context.migration.reached(f"app/{name}", "committed")}
    result = _judge(context, alone, {machine}, moved)
    if result.passes:
        return result
    back = Fix(f"or return {machine} to K3s, with its replicas", f"migrate rollback node {machine}")
    fix = [Fix("repair the node with the other replica:"), show_replicas(context, "source"), back]
    return result.changed(message=f"{result.message}. No other node has a healthy replica any more", fix=fix)


def _with_note(result: CheckResult, note: str) -> CheckResult:
    return result.having(for_the_question=f"{result.for_the_question} {note}".lstrip())


def _with_replicas(context: Context, passed: CheckResult, elsewhere: Mapping[Data, frozenset[str]], machine: str) -> CheckResult:
    """Adds what the operator has to know about Longhorn before the drain."""
    if single := sorted(data.name for data, others in elsewhere.items() if len(others) == 1):
        passed = _with_note(passed, f"Without {machine}, Longhorn has only one healthy replica of {listed(single, _SHOWN)}.")
    last = sorted(data.name for data, others in elsewhere.items() if data.replicas and not others)
    if last and (fix := way_past_a_last_replica(context)):
        why = f"Longhorn would not let the drain finish, because {machine} has the last replica of {listed(last, _SHOWN)}"
        return passed.changed(verdict="block", message=why, fix=["this data was copied or is left behind, so allow the drain:", *fix])
    return passed


@check(
    real_case="test_claims.py::test_data_without_an_app_stops_the_downtime_before_it_begins",
    reads=("source",),
    sources=_SOURCES,
    causes=("local-data",),
)
def data_on_machines_is_in_the_plan(context: Context) -> CheckResult:
    """All data on the nodes that get Talos belongs to an app whose volumes are copied, or the plan leaves it behind."""
    plan = context.plan
    machines = plan.k3s_machines
    # A node that does not answer is refused by the checks of its conversion, which also run before the downtime.
    others, unread = _beside_k3s(context, (read for read in k3s_machines(context) if not read[2].unread))
    found = data_on(context, machines)
    inventories, refused = _expected(context, plan.apps if found else ())
    found += others
    result = _judge(context, found, machines, inventories)
    if result.passes and unread is not None:
        return unread
    if not refused or result.passes:
        return result
    # The checks of each refused app have its reason and its remedy.
    app, reason = next(iter(refused.items()))
    of_refused = {mount.name for mount in list_mounts(read_assignment(context), plan) if not refused.keys().isdisjoint(mount.apps)}
    rest = _judge(context, [data for data in found if data.name not in of_refused], machines, inventories)
    if not rest.passes:
        return rest.changed(message=f"{rest.message}. Some of it can belong to an app that cannot move: {reason}")
    what = f"the data of {listed([*refused], _SHOWN)} would not reach Talos. Begin with an app that cannot move: {reason}"
    return result.changed(message=what, fix=Fix("follow the fix for that app", f"migrate preflight app {app}"))


def claims_on_machines(context: Context) -> set[str]:
    """The claims that the check above judges, as objects of a plan."""
    return {f"{CLAIM}/{data.name}" for data in data_on(context, context.plan.k3s_machines) if data.key == CLAIMS}


def _expected(context: Context, apps: Iterable[str]) -> tuple[dict[str, Inventory | None], dict[str, str]]:
    """The inventories that apps would move with, and why the others cannot move."""
    inventories: dict[str, Inventory | None] = {}
    refused = {}
    for name in apps:
        try:
            inventories[name] = context.migration.expected(f"app/{name}")
        except Blocked as error:
            refused[name] = error.what
    return inventories, refused


@dataclass(frozen=True)
class _Clusters:
    """Lists objects. A cluster that does not serve a kind has none of it."""

    context: Context

    def list(self, system: str, kind: str, namespace: str = "") -> Sequence[Object]:
        with suppress(NotServed):
            return self.context.list(system, kind, namespace)
        return ()


def machine_data(context: Context) -> MachineData:
    shared_address = context.plan.source.facts.get("vip", "")
    removed = context.node.name if context.node is not None and context.migration.reached(context.subject, "removed") else ""
    return MachineData(_Clusters(context), cache(lambda host: context.resolve(host) or None), shared_address, also=removed)


def data_on(context: Context, machines: Collection[str]) -> list[Data]:
    finder = machine_data(context)
    found = [*finder.on_machines(), *(finder.used_by_talos() if context.has_target else ())]
    return [data for data in found if not data.machines.isdisjoint(machines)]


def _judge(context: Context, found: Sequence[Data], machines: Collection[str], apps: dict[str, Inventory | None]) -> CheckResult:
    """`apps`: the inventories of the apps whose data counts as moved."""
    named = set(_left_behind(context.plan, apps))
    uncopied = [data for data in found if not any(was_copied(data, inventory) for inventory in apps.values())]
    lost = [data for data in uncopied if (data.key, data.name) not in named]
    values: Marks = {"value": len(lost), "threshold": 0, "cluster": "source"}
    if lost:
        holders = ", ".join(sorted({machine for data in lost for machine in data.machines if machine in machines}))
        what = "; ".join(sorted({data.what for data in lost}))
        result = block(f"data on {holders} would not reach Talos: {what}", _advice(context, lost), **values)
        return result.caused_by("unassigned") if any(data.key == CLAIMS for data in lost) else result
    names = ", ".join(sorted(machines)) or "the nodes"
    if not uncopied:
        return ok(f"no data was found that is only on {names}", **values)
    left = ", ".join(sorted({f"PVC {data.name}" if data.key == CLAIMS else data.what for data in uncopied}))
    return ok(f"the plan leaves behind: {left}", **values).having(
        for_the_question=f"This data is left behind, and `migrate` has no copy of it: {left}."
    )


def was_copied(data: Data, inventory: Inventory | None) -> bool:
    """Whether an app copies or exports this data, or takes its disk along. For its other volumes, Talos uses the same storage as K3s."""
    if not isinstance(inventory, AppInventory):
        return False
    if data.volume:
        own = (volume.volume for volume in inventory.volumes if volume.disk or volume in inventory.copied)
        return data.volume in own or any(data.volume in cluster.volumes for cluster in inventory.replicated)
    members = (f"{member.kind} {member.namespace}/{member.name}" for member in inventory.members)
    return data.user in members and any(data.name in (volume.folder, *volume.inner_folders) for volume in inventory.folders)


def _left_behind(plan: Plan, apps: Iterable[str]) -> Iterator[tuple[str, str]]:
    yield from ((key, name.rstrip("/") if key == HOST_PATHS else name) for key, names in plan.leave_behind.items() for name in names)
    yield from ((HOST_PATHS, folder) for app in apps for folder in plan.apps[app].leave_behind)


def _advice(context: Context, lost: Sequence[Data]) -> list[str | Fix]:
    """Only data that no app of the plan uses is offered for `leave-behind`."""
    mounts = list_mounts(read_assignment(context), context.plan) if context.plan.apps else []
    of_apps = [mount for mount in mounts if mount.apps and any(data.name == mount.name for data in lost)]
    advice: list[str | Fix] = []
    if apps := sorted({mount.apps[0] for mount in of_apps}):
        ways = "Set its `way` to `copy` in an app with `method: copy`, or move it to another computer"
        advice += [f"the data of {listed(apps, _SHOWN)} has to reach Talos. {ways}. This shows each `way`, and why an app is refused:"]
        advice += [Fix(to_copy="migrate inventory")]
    if others := [data for data in lost if all(data.name != mount.name for mount in of_apps)]:
        advice += [f"move {'the rest' if apps else 'it'} to another computer, or into an app with `method: copy`."]
        names = grouped(sorted((data.key, data.name) for data in others))
        advice += ["To give it up, add to phases/migration.yaml:", *lines_to_leave(context.plan, names)]
    return advice


# ---- before the last server is converted ----


@check(scenario="app-left-on-k3s", sources="facts/k3s#the-last-server")
def everything_has_moved(context: Context) -> CheckResult:
    """Every app and every node of the plan has moved, so nothing needs the K3s disks any more."""
    wanted = {f"app/{name}": "committed" for name in context.plan.apps} | {f"node/{name}": "joined" for name in context.plan.nodes}
    left = [subject for subject, state in wanted.items() if not context.migration.reached(subject, state)]
    if left:
        return block(f"not moved yet: {listed(left, _SHOWN)}", Fix(to_copy="migrate status"), value=len(left), threshold=0, cluster="source")
    folders = (folder for app in context.plan.apps.values() for folder in app.leave_behind)
    given_up = sorted({*folders, *(name for names in context.plan.leave_behind.values() for name in names)})
    named = f"The K3s disks may hold the only copy of what the plan leaves behind: {listed(given_up, _SHOWN)}."
    values: Marks = {"value": 0, "threshold": 0, "cluster": "source", "for_the_question": named if given_up else ""}
    return ok("all apps and nodes of the plan have moved", **values)
