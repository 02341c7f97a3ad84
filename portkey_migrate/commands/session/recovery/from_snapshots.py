"""`migrate rollback all --from-snapshots`: restores the VMs of K3s, and rolls back what had moved before the snapshots were taken.

The restored K3s has the fences, relays and stopped apps of that time. So the journal is rewound to the same time (`journal/to_undo.py`), and the
usual rollbacks without Talos do the rest. A repeated command continues, and never restores the VMs a second time.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from itertools import takewhile
from typing import NoReturn

from portkey_migrate.apps.after_start.check import needs_you
from portkey_migrate.core.cluster.context import Context, begun_apps
from portkey_migrate.core.errors import SAFE_UNCHANGED, Interrupted, Locked, MigrateError, NeedsOperator, Refused, UnfinishedMove
from portkey_migrate.core.hints import Fix, Hint
from portkey_migrate.core.items import Check, Question, Undo
from portkey_migrate.core.model import AppInventory, Inventory, Plan
from portkey_migrate.core.model.results import block
from portkey_migrate.core.model.tasks import ADOPTED, MOVE_INGRESS_ADDRESS
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import listed, shell_line
from portkey_migrate.journal import outages
from portkey_migrate.journal.rows import NewRow, Row, Subject, Transition
from portkey_migrate.journal.stored_texts import Purpose
from portkey_migrate.journal.to_undo import in_effect
from portkey_migrate.machines.proxmox import snapshots as proxmox_snapshots
from portkey_migrate.machines.proxmox.checks import missing_privileges
from portkey_migrate.machines.proxmox.restore import RestoreVm, StartRestoredVm, StopVm
from portkey_migrate.machines.proxmox.steps import PowerOff
from portkey_migrate.machines.talos import steps as talos_steps
from portkey_migrate.moves import kinds
from portkey_migrate.moves.control.phases import Phases
from portkey_migrate.moves.control.transitions import Outcome, Transitions
from portkey_migrate.moves.questions.questions import ask, refuse_without_operator
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.recorded.copies_back import copy_back, has_attempt
from portkey_migrate.moves.subjects.waiting import check_until
from portkey_migrate.moves.triggers.restore import Restored, RestoreVms, ReturnMachine, Rewind, new_rows
from portkey_migrate.systems.proxmox import proxmox_of
lazy from portkey_migrate.journal.writer import Journal
lazy from portkey_migrate.moves.subjects.subjects import Subjects

# ---- the set of snapshots ----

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


def find_snapshot_set(subjects: Subjects, context: Context) -> SnapshotSet:
    """The newest set that is complete. Raises `Refused` if there is none, or if not all machines can be stopped."""
    _refuse_machines_outside(subjects.plan, context)
    for disk in (disk for inventory in begun_apps(context) for disk in inventory.disks):
        _refuse(f"a move has begun with {disk}", "The restored K3s would start its app without that disk, or reset the disk")
    if lacking := missing_privileges(_PRIVILEGES, proxmox_of(context).privileges()):
        raise Refused(f"the Proxmox token may not: {', '.join(lacking)}", hint="migrate roles")
    tasks = [task for task in subjects.journal.subjects() if task.method == proxmox_snapshots.VM_SNAPSHOTS_TASK.name and task.state == "done"]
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
    if context.has_target and not talos_steps.task_of(plan):
        _refuse("the Talos nodes cannot be stopped: this plan has not installed them", two_writers)
    if without_vm := [name for name, node in plan.nodes.items() if not node.vm]:
        _refuse(f"{listed(without_vm)} can be neither stopped nor restored", "The plan names no Proxmox VM for it")
    for side in (side for side in ("source", "target") if side in context.identity):
        others = [node["metadata"]["name"] for node in context.list(side, "Node") if node["metadata"]["name"] not in plan.vms]
        if others and side == "target":
            _refuse(f"{listed(others)} in the Talos cluster cannot be stopped: it is not a VM in the plan", two_writers)
        if others:
            _refuse(f"{listed(others)} in the K3s cluster has no snapshot: it is not a VM in the plan", "K3s would have old and new data at once")


def _set_of(subjects: Subjects, context: Context, taken_by: Transition) -> SnapshotSet:
    vms, taken, talos = proxmox_of(context).vms(), dict[str, int](), dict[str, int]()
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
        _refuse(f"the snapshots {taken_by.key} were taken after K3s was decommissioned", "They have only Talos disks")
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
        _refuse(f"{node.name} has no snapshot as a K3s node in the set {taken_by.key}", why)
    return state != life.first


def _snapshot_time(context: Context, name: str, vm: int, taken_by: Transition) -> int:
    for snapshot in context.list("proxmox", "Snapshot", str(vm)):
        if snapshot["name"] == taken_by.key and not snapshot.get("snapstate"):
            return int(snapshot["snaptime"])
    _refuse(f"{name} (VM {vm}) has no snapshot in the set {taken_by.key}", "VMs restored from different sets do not form one cluster")


def _refuse_later_snapshots(snapshots: SnapshotSet, context: Context) -> None:
    """Proxmox itself would refuse only when all VMs are off, and some are restored."""
    key, proxmox = snapshots.taken_by.key, proxmox_of(context)
    later = [(vm, name) for vm in snapshots.k3s.values() for name in proxmox.snapshots_in_the_way(vm, key)]
    if deletions := [Fix(to_copy=shell_line(["qm", "delsnapshot", vm, name])) for vm, name in later]:
        why = (
            "ZFS and volume chains return only to the newest snapshot of a disk. The same is assumed for a storage of an unknown type, or on which "
            "the token lacks Datastore.Audit"
        )
        result = block(f"later snapshots prevent the restore from {key}", ["delete each on the host of its VM:", *deletions])
        raise Refused(result.message, why=why, hint=COMMAND, result=result)


# ---- what is lost ----


def losses(subjects: Subjects, snapshots: SnapshotSet) -> Iterator[str]:
    """What the restore does, and a line for each app."""

    def named(machines: Mapping[str, int]) -> str:
        return listed([f"{vm} ({snapshots.names[vm]})" for vm in machines.values()], _ALL)

    since = _time(snapshots.oldest)
    yield f"These VMs are stopped and restored from the snapshots {snapshots.taken_by.key} of {since}: {named(snapshots.k3s)}."
    yield "Everything that was written to their disks since then is lost, including every change to a K3s object."
    if snapshots.talos:
        yield f"These Talos VMs are stopped, and then get their K3s disks back: {named(snapshots.talos)}."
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
        if (entry := subjects.plan.apps.get(app.name)) is not None and entry.after_start:
            yield f"{needs_you(app.name, entry.after_start, 'when K3s runs again')}. You may not be asked for that."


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


# ---- the restore ----

COMMAND = "migrate rollback all --from-snapshots"
_START = 600.0  # seconds for an app to answer after all nodes have started at once


def refuse_during_restore(journal: Journal) -> None:
    """Until a restore has ended, the journal does not describe K3s."""
    if any(move.purpose is Purpose.RESTORES for move in journal.open_transitions()):
        raise UnfinishedMove("the restore of K3s from snapshots is not complete", why="all other commands wait for it", hint=COMMAND)


@dataclass
class FromSnapshots:
    """One command. `agreed`: called when the operator has confirmed everything, so that no later rollback asks again."""

    transitions: Transitions
    agreed: Callable[[], None]
    reconnect: Callable[[], None]  # forgets which clusters have answered

    def __post_init__(self) -> None:
        self.subjects, self.say, self._execution = self.transitions.subjects, self.transitions.say, self.transitions.execution
        self.journal = self.subjects.journal

    def run(self) -> Outcome:
        if (begun := self._begun_restore()) is None:
            self._begin()
        else:
            self._ask("The restore of K3s from snapshots was begun. Continue it, and roll everything back without Talos?")
            self._continue(begun)
        self.reconnect()
        try:
            self._refuse_running_talos()
            self._return_machines()
            self._refuse_running_talos()
            self._return_apps()
            lines = Phases(self.transitions).rollback_all().lines
        except MigrateError as error:
            error.safe = "K3s was restored." if error.has_default_state else f"K3s was restored. {error.safe}"
            error.hint = error.hint if isinstance(error, Locked) or error.proposes("--from-snapshots") else Hint(COMMAND, "continues")
            raise
        return Outcome("all", "", lines=(*lines, "K3s was restored from its snapshots, and everything is rolled back"))

    def _begun_restore(self) -> Transition | None:
        """The restore after which nothing has moved forward."""
        moves = [move for subject in self.journal.subjects() for move in self.journal.transitions(subject.id)]
        counting = (move for move in moves if move.purpose is Purpose.RESTORES or (move.direction == "forward" and move.outcome != "blocked"))
        newest = max(counting, key=lambda move: move.id, default=None)
        return newest if newest is not None and newest.purpose is Purpose.RESTORES and newest.outcome != "blocked" else None

    def _ask(self, question: str) -> None:
        ask(self.subjects, question, COMMAND, typed=True)
        self.agreed()
        self.say({"event": "note", "text": "Do not start a Talos VM from now on.", "stops_all_apps": True})

    def _subjects(self, kind: str) -> list[Subject]:
        """Those that need others first."""
        return [self.subjects.find(subject.id) for subject in reversed(self.journal.subjects()) if subject.kind == kind]

    # ---- the VMs ----

    def _begin(self) -> None:
        context = self.subjects.phase_context("all")
        snapshots = find_snapshot_set(self.subjects, context)
        _refuse_later_snapshots(snapshots, context)
        task, rows = self.subjects.find(snapshots.taken_by.subject), self._rows(snapshots)
        for line in losses(self.subjects, snapshots):
            self.say({"event": "note", "text": line})
        refuse_without_operator(self.subjects, task, "its snapshots", [stored_items.from_data(row.item) for row in rows], "rollback")
        self._ask("All apps are down until K3s runs again, and this cannot be undone. Restore K3s from these snapshots?")
        self._restore(task, rows, snapshots.taken_by.id, None)

    def _continue(self, restore: Transition) -> None:
        """A host that has restarted meanwhile has started its VMs. So until K3s has been started, all are stopped and restored again."""
        task, rows = self.subjects.find(restore.subject), self.journal.rows(restore.id)
        if restore.ended is not None:
            return
        if any(row.attempt and isinstance(stored_items.from_data(row.item), StartRestoredVm) for row in rows):
            self._refuse_running_talos()
            self._restore(task, (), restore.of, restore)
        else:
            self._restore(task, [NewRow(row.name, row.item, row.change if row.undoes else None, row.undoes) for row in rows], restore.of, None)

    def _refuse_running_talos(self) -> None:
        """Its apps would write to the same data as those of K3s."""
        restore, context = self._begun_restore(), self.subjects.phase_context("all")
        steps = [stored_items.from_data(row.item) for row in self.journal.rows(restore.id)] if restore is not None else []
        restored = {step.vm for step in steps if isinstance(step, RestoreVm)}
        for node in (node for node in self._subjects("node") if self.subjects.recorded_method(node)):
            vm, open_ = self.subjects.plan.vms.get(node.name), self.journal.open_transition(node.id)
            undos = [row for row in self.journal.rows(open_.id) if row.attempt] if open_ is not None and open_.direction == "back" else []
            boots_k3s = vm in restored or any(row.name == Undo(PowerOff(vm or 0)).name for row in undos)
            if vm and not boots_k3s and proxmox_of(context).vm(vm).get("status") == "running":
                what, why = f"{node.name} (VM {vm}) runs Talos again", f"It can write to the same data as K3s. Stop it at once: qm stop {vm}"
                raise NeedsOperator(what, why=why, hint=COMMAND)

    def _rows(self, snapshots: SnapshotSet) -> list[NewRow]:
        """Talos stops first: if one of its VMs does not, K3s still has all its data."""
        vms, key = [*snapshots.k3s.values()], snapshots.taken_by.key
        starts = [StartRestoredVm(vm, may_have_quorum=n > 0, nodes=tuple(snapshots.k3s) if vm == vms[-1] else ()) for n, vm in enumerate(vms)]
        return [
            *new_rows([*(StopVm(vm) for vm in (*snapshots.talos.values(), *vms)), *(RestoreVm(vm, key) for vm in vms)]),
            *self._undos_outside(snapshots),
            *new_rows(starts),
        ]

    def _undos_outside(self, snapshots: SnapshotSet) -> Iterator[NewRow]:
        """What the moves since the snapshots have done with devices: no restored VM undoes that."""
        for app in self._subjects("app"):
            started = self.subjects.started_rows(app, self.subjects.full_lifecycle(app).first)
            later = [row for move, row in reversed(started) if move.id > snapshots.taken_by.id]
            for row in later:
                yield from _undos_on(row, snapshots.talos.values())
            entry = self.subjects.plan.apps.get(app.name)
            if entry is not None and "k3s" in entry.while_stopped and any(row.item.get("effect") == "stops:source" for row in later):
                yield from new_rows([Question(entry.while_stopped["k3s"])])

    def _restore(self, task: Subject, rows: Sequence[NewRow], of: int | None, unfinished: Transition | None) -> None:
        life = self.subjects.lifecycle(task)
        try:
            RestoreVms(life, task, task.state, self._execution, self._stop_restore, Purpose.RESTORES, rows, of, self._rewind, unfinished).fire()
        except Interrupted as error:
            error.safe, error.hint = "All apps are down until the restore has ended.", COMMAND
            raise

    def _stop_restore(self, restore: Transition, task: Subject, context: Context, error: MigrateError) -> NoReturn:
        """While no disk was touched, the restore can still be given up."""
        earlier = takewhile(lambda move: move.purpose is Purpose.RESTORES and move.outcome != "blocked", reversed(self.journal.transitions(task.id)))
        attempted = [stored_items.from_data(row.item) for move in earlier for row in self.journal.rows(move.id) if row.attempt]
        stopped = sorted({str(step.vm) for step in attempted if isinstance(step, StopVm)})
        if not all(isinstance(step, StopVm) for step in attempted):
            self._park(restore, task, context, error)
        self.journal.end_transition(restore.id, state=task.state, outcome="blocked", why=error.what)
        safe = f"No VM was restored. These may be off, and `qm start ID` starts them again: {listed(stopped)}." if stopped else SAFE_UNCHANGED
        raise Refused(f"not all VMs can be stopped: {error.what}", safe=safe, hint=COMMAND)

    def _rewind(self, restore: Transition) -> None:
        assert restore.of is not None  # noqa: S101 (it names the transition that has taken the snapshots)
        for subject in (self.subjects.find(known.id) for known in self.journal.subjects() if kinds.by_name(known.kind).has_steps):
            moves = self.journal.transitions(subject.id)
            if not moves or subject.method == proxmox_snapshots.VM_SNAPSHOTS_TASK.name or (moves[-1].id > restore.id and moves[-1].ended is not None):
                continue
            state, life = state_before(self.subjects, subject, restore.of), self.subjects.full_lifecycle(subject)
            if self._has_changed_with_k3s(subject, state, restore.of):
                down_since = restore.begun if subject.kind == "app" else None
                Rewind(life, subject, state, self._execution, self._park, Purpose.REWINDS, (), restore.of, down_since).fire()

    def _has_changed_with_k3s(self, subject: Subject, state: str, since: int) -> bool:
        """False: its rollback starts from its present state, because it has changed things that the snapshots do not have."""
        life, moves = self.subjects.full_lifecycle(subject), self.journal.transitions(subject.id)
        if subject.state in life.one_way:
            return False
        if subject.kind == "app" or moves[-1].purpose is Purpose.REWINDS:
            return True
        if not any(move.id > since for move in in_effect(moves)):
            return False
        if kinds.by_name(subject.kind).changes_machines:
            node = self.subjects.plan.nodes.get(subject.name)
            return state == life.first and node is not None and node.new is None
        return state != life.first and subject.state == life.first

    def _park(self, back: Transition, subject: Subject, _context: Context, error: MigrateError) -> NoReturn:
        self.journal.park(back.id, error.what)
        why = getattr(error.result, "fix", "") or error.why
        raise NeedsOperator(f"{subject.id} has stopped: {error.what}", why=why, safe="Completed steps are recorded.", hint=Hint(COMMAND, "continues"))

    # ---- what had moved before the snapshots ----

    def _return_machines(self) -> None:
        """Before the apps, which can need the room, the devices or the disks of these machines."""
        for node in self._subjects("node"):
            planned, life = self.subjects.plan.nodes.get(node.name), self.subjects.lifecycle(node)
            open_ = self.journal.open_transition(node.id)
            if planned is None or planned.new is not None or not self.subjects.recorded_method(node):
                continue
            if open_ is not None and open_.purpose is Purpose.FOLLOWS_RESTORE:
                self.transitions.rollback(node.id)
            else:
                ReturnMachine(life, node, life.first, self._execution, self._park, Purpose.FOLLOWS_RESTORE, ()).fire()

    def _return_apps(self) -> None:
        """An app that does not return keeps no other one down. The snapshots are deleted only after all have."""
        tasks = [task for task in self._subjects("task") if task.method == MOVE_INGRESS_ADDRESS and self.subjects.recorded_method(task)]
        apps = [app for app in self._subjects("app") if app.state not in self.subjects.full_lifecycle(app).one_way]
        moved = [app for app in apps if app.state not in ((life := self.subjects.full_lifecycle(app)).first, life.prepared)]
        starting = [app for app in apps if app not in moved and outages.is_down(self.journal.transitions(app.id))]
        problems = [_problem(subject.id, partial(self.transitions.rollback, subject.id)) for subject in (*tasks, *moved)]
        problems += [_problem(app.id, partial(self._record_serving, app)) for app in starting]
        problems += [_problem(context.subject, partial(self._see_serving, context)) for context in self._contexts_of_unmoved(apps)]
        if found := [problem for problem in problems if problem]:
            hint = (Hint(COMMAND, "checks again"), Hint("migrate rollback all --talos-is-off", "continues without them"))
            raise NeedsOperator("K3s does not serve all apps yet", why="; ".join(found), safe="The snapshots are kept.", hint=hint)

    def _record_serving(self, app: Subject) -> None:
        """Ends the downtime of an app that starts on the restored K3s by itself."""
        rows = new_rows([_serving(self.subjects.inventory(app))])
        Restored(self.subjects.full_lifecycle(app), app, app.state, self._execution, self._park, Purpose.FOLLOWS_RESTORE, rows, None).fire()

    def _contexts_of_unmoved(self, apps: Sequence[Subject]) -> list[Context]:
        """Of the apps that the journal knows nothing about. K3s is read once for all."""
        readers, contexts = self.subjects.of_source(), []
        for app in apps:
            if app.id in self.subjects.plan.subjects() and not self.journal.transitions(app.id):
                try:
                    contexts.append(readers.context(app))
                except Refused as error:  # it could never have moved
                    self.say({"event": "note", "text": f"Not checked whether K3s serves {app.id}: {error.what}"})
        return contexts

    def _see_serving(self, context: Context) -> None:
        context.rolling_back, check = True, _serving(context.inventory)
        result = check_until(context, check.check, check.timeout)
        self.say({"event": "check", "subject": context.subject, "name": check.name, "verdict": result.verdict, "why": result.message, "took": 0.0})
        if not result.passes:
            raise NeedsOperator(result.message)


def _problem(id_: str, attempt: Callable[[], object]) -> str:
    try:
        attempt()
    except Interrupted, Locked:
        raise
    except MigrateError as error:
        return error.what if id_ in error.what else f"{id_}: {error.what}"
    return ""


def _serving(inventory: Inventory | None) -> Check:
    return Check("source-answers-publicly" if isinstance(inventory, AppInventory) and inventory.is_public else "app-runs-on-source", _START)


def _undos_on(row: Row, vms: Collection[int]) -> Iterator[NewRow]:
    step = stored_items.from_data(row.item)
    for change in row.undo:
        if isinstance(step, Step) and change.ref.system == "proxmox" and change.ref.name in map(str, vms):
            yield NewRow(Undo(step).name, stored_items.to_data(Undo(step)), change, (row.transition, row.n))
