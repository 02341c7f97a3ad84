"""Finds the set of VM snapshots from which K3s can be restored, and says what a restore loses."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, NoReturn

from portkey_migrate.core.errors import MigrateError, Refused
from portkey_migrate.core.model import AppInventory, Plan
from portkey_migrate.core.model.tasks import ADOPTED
from portkey_migrate.core.text import listed
from portkey_migrate.journal.to_undo import in_effect
from portkey_migrate.machines.proxmox import tasks_vm_snapshots
from portkey_migrate.machines.proxmox.nodes_vm_privileges import missing
from portkey_migrate.machines.talos import tasks_bootstrap
from portkey_migrate.moves.rollback.copies_back import copy_back, has_attempt

if TYPE_CHECKING:
    from portkey_migrate.core.cluster.context import Context
    from portkey_migrate.journal.rows import Subject, Transition
    from portkey_migrate.moves.engine.subjects import Subjects

_PRIVILEGES = ("VM.Audit", "VM.PowerMgmt", "VM.Snapshot")
_OTHERWISE = "migrate rollback all"
_ALL = 100  # names in one line


@dataclass(frozen=True)
class SnapshotSet:
    """The snapshots that one transition has taken, and the machines of the plan as they were then."""

    taken_by: Transition
    k3s: Mapping[str, int]  # the machines of K3s and their VMs, the newest snapshot first
    talos: Mapping[str, int]  # the other VMs that exist
    oldest: datetime
    names: Mapping[int, str]  # of the VMs in Proxmox


def state_before(subjects: Subjects, subject: Subject, transition_id: int) -> str:
    """The state of a subject when another one's transition began."""
    done = [move for move in in_effect(subjects.journal.transitions(subject.id)) if move.id < transition_id and move.outcome == "done"]
    return done[-1].reaches if done else subjects.full_lifecycle(subject).first


def find(subjects: Subjects, context: Context) -> SnapshotSet:
    """The newest set that is complete. Raises `Refused` if there is none, or if not all machines can be stopped."""
    _refuse_machines_outside(subjects.plan, context)
    if lacking := missing(_PRIVILEGES, context.ask("proxmox", "privileges")):
        raise Refused(f"the token of Proxmox may not: {', '.join(lacking)}", hint="migrate roles")
    tasks = [task for task in subjects.journal.subjects() if task.method == tasks_vm_snapshots.VM_SNAPSHOTS_TASK.name and task.state == "done"]
    takers = [move for task in tasks for move in subjects.journal.transitions(task.id) if move.direction == "forward"]
    refusals: list[Refused] = []
    for taken_by in sorted(takers, key=lambda move: -move.id)[:2]:  # the newest one can have been interrupted, and has then deleted no older one
        try:
            return _set_of(subjects, context, taken_by)
        except Refused as refusal:
            refusals.append(refusal)
    raise refusals[0] if refusals else Refused("`migrate` has no snapshots of the VMs", why="task vm-snapshots takes them", hint=_OTHERWISE)


def _refuse(what: str, why: str) -> NoReturn:
    raise Refused(what, why=why, hint=_OTHERWISE)


def _refuse_machines_outside(plan: Plan, context: Context) -> None:
    two_writers = "It could write to the same data as the restored K3s"
    if context.has_target and not tasks_bootstrap.task_of(plan):
        _refuse("the machines of Talos cannot be stopped: this plan has not installed them", two_writers)
    if without_vm := [name for name, node in plan.nodes.items() if not node.vm]:
        _refuse(f"{listed(without_vm)} can be neither stopped nor restored", "The plan names no VM of Proxmox for it")
    for side in (side for side in ("source", "target") if side in context.identity):
        others = [node["metadata"]["name"] for node in context.list(side, "Node") if node["metadata"]["name"] not in plan.vms]
        if others and side == "target":
            _refuse(f"{listed(others)} of Talos cannot be stopped: it is not a VM of the plan", two_writers)
        if others:
            _refuse(f"{listed(others)} of K3s has no snapshot: it is not a VM of the plan", "K3s would have old and new data at once")


def _set_of(subjects: Subjects, context: Context, taken_by: Transition) -> SnapshotSet:
    vms, taken, talos = context.ask("proxmox", "vms"), dict[str, int](), dict[str, int]()
    for name, vm in subjects.plan.vms.items():
        node = subjects.find(f"node/{name}") if name in subjects.plan.nodes else None
        is_new = node is not None and subjects.plan.nodes[name].new is not None
        if node is not None and is_new and (str(vm) not in vms or not subjects.recorded_method(node)):
            continue  # a VM with this id is not ours
        found = vms.get(str(vm))
        if found is None or found["status"] not in ("running", "stopped") or found["lock"]:
            why = "Proxmox does not list it" if found is None else f"It is locked ({found['lock']})" if found["lock"] else "Its host does not answer"
            _refuse(f"{name} (VM {vm}) cannot be stopped", why)
        if node is None or not (is_new or _had_left_k3s(subjects, node, taken_by)):
            taken[name] = _snapshot_time(context, name, vm, taken_by)
        else:
            talos[name] = vm
    if not taken:
        _refuse(f"the snapshots {taken_by.key} were taken after the end of K3s", "They have only disks of Talos")
    oldest_first = sorted(taken, key=taken.__getitem__)  # within one second, in the order in which they were taken
    k3s = {name: subjects.plan.vms[name] for name in reversed(oldest_first)}
    names = {vm: str(vms[str(vm)]["name"]) for vm in (*k3s.values(), *talos.values())}
    return SnapshotSet(taken_by, k3s, talos, datetime.fromtimestamp(min(taken.values()), UTC), names)


def _had_left_k3s(subjects: Subjects, node: Subject, taken_by: Transition) -> bool:
    life, state = subjects.full_lifecycle(node), state_before(subjects, node, taken_by.id)
    moves = in_effect(subjects.journal.transitions(node.id))
    was_moving = any(move.id < taken_by.id and (move.ended is None or move.ended > taken_by.begun) for move in moves)
    has_returned = state != life.first and any(move.id > taken_by.id and move.direction == "back" for move in moves)
    if was_moving or has_returned or not life.rests(state):
        why = "It has returned to K3s since" if has_returned else "It was being converted then"
        _refuse(f"{node.name} has no snapshot as a machine of K3s in the set {taken_by.key}", why)
    return state != life.first


def _snapshot_time(context: Context, name: str, vm: int, taken_by: Transition) -> int:
    for snapshot in context.list("proxmox", "Snapshot", str(vm)):
        if snapshot["name"] == taken_by.key and not snapshot.get("snapstate"):
            return int(snapshot["snaptime"])
    _refuse(f"{name} (VM {vm}) has no snapshot in the set {taken_by.key}", "Machines from different sets do not form one cluster")


# ---- what is lost ----


def losses(subjects: Subjects, snapshots: SnapshotSet) -> Iterator[str]:
    """What the restore does, and a line for each app."""

    def named(machines: Mapping[str, int]) -> str:
        return listed([f"{vm} ({snapshots.names[vm]})" for vm in machines.values()], _ALL)

    since = _time(snapshots.oldest)
    yield f"These VMs are stopped and restored from the snapshots {snapshots.taken_by.key} of {since}: {named(snapshots.k3s)}."
    yield "Everything that was written to their disks since then is lost, also each change of an object of K3s."
    if snapshots.talos:
        yield f"These VMs of Talos are stopped, and then get their K3s disks back: {named(snapshots.talos)}."
    if new := {name: vm for name, vm in snapshots.talos.items() if subjects.plan.nodes[name].new is not None}:
        yield f"Of them, {named(new)} had no K3s disk, and is deleted with its disk at the end."
    readers = subjects.of_source()
    for app in (subjects.find(known.id) for known in subjects.journal.subjects() if known.kind == "app"):
        inventory = subjects.inventory(app) if subjects.recorded_method(app) else None
        if app.state in subjects.full_lifecycle(app).one_way or (inventory is None and app.id not in subjects.plan.subjects()):
            continue
        if inventory is None and "source" in subjects.connect()[1]:
            with suppress(MigrateError):
                inventory = readers.context(app).inventory
        yield f"{app.id}: {_loss_of(subjects, app, inventory if isinstance(inventory, AppInventory) else None, snapshots)}."


def _loss_of(subjects: Subjects, app: Subject, inventory: AppInventory | None, snapshots: SnapshotSet) -> str:
    if inventory is None:
        return f"its volumes cannot be read. Those on the disks of the VMs lose all writes since {_time(snapshots.oldest)}"
    if app.method == ADOPTED:
        return "it was moved by hand, so K3s LOSES all that it has written on Talos, unless both use the same storage"
    moves = in_effect(subjects.journal.transitions(app.id))
    rows = [(move, row) for move in moves for row in subjects.journal.rows(move.id)]
    current = [row for _, row in subjects.started_rows(app, subjects.full_lifecycle(app).rollback_state)]
    stops = [row.sent_at for row in current if row.sent_at is not None and row.item.get("effect") == "stops:source"]
    stopped = min(stops) if stops and has_attempt(current, "starts:target") else None
    was_stopped = subjects.full_lifecycle(app).is_past_prepared(state_before(subjects, app, snapshots.taken_by.id))
    earlier = [row.sent_at for move, row in rows if move.id < snapshots.taken_by.id and row.sent_at and row.item.get("effect") == "stops:source"]
    on_disks = max(earlier) if was_stopped and earlier else snapshots.oldest

    outside = [volume.label for volume in inventory.copied if volume.image or volume.share]
    inside = [volume.label for volume in inventory.copied if volume.label not in outside]
    inside += [f"cluster {cluster.name}" for cluster in inventory.replicated]
    kept = [volume.label for volume in inventory.volumes if volume not in inventory.copied] + [*inventory.shares]
    parts = [f"LOSES all writes to {listed(inside, _ALL)} since {_time(on_disks)}"] if inside else []
    if outside and stopped is not None:
        parts.append(f"LOSES all writes to {listed(outside, _ALL)} since {_time(stopped)}, which were not copied back")
    else:
        kept += outside
    if any(move.ended is None and row.attempt and copy_back(row) for move, row in rows):
        parts.append("its copy back was interrupted, so a volume outside of the VMs can be incomplete")
    if kept:
        parts.append(f"keeps all writes to {listed(kept, _ALL)}, unless the server of that storage runs in one of the VMs")
    return "; ".join(parts) or "has no data to lose"


def _time(at: datetime) -> str:
    return f"{at:%a %Y-%m-%d %H:%M:%S} UTC"
