"""Finds recorded work that has to be done again before a subject can advance. `transitions.py` fires the trigger `repeat` for it.

A resumed transition keeps its rows and their values. That would be a dead end if a machine has lost its configuration, or if a value was wrong.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Refused
from portkey_migrate.core.hints import Fix, arguments
from portkey_migrate.core.items import Item
from portkey_migrate.core.model import Node, NodeInventory
from portkey_migrate.journal.rows import Row, Subject, Transition
from portkey_migrate.machines import recipes
from portkey_migrate.machines.k3s.hosts import StopK3s
from portkey_migrate.machines.talos.corrections import correction_of
from portkey_migrate.machines.talos.discovery import control_planes
from portkey_migrate.machines.talos.replanning import refusal
from portkey_migrate.machines.talos.running_system import Running, remedy, running_on
from portkey_migrate.machines.talos.steps import ApplyConfig, task_of
from portkey_migrate.moves.conversions.changed_machines import INSTALLED, changed_machine
from portkey_migrate.moves.conversions.machine_advice import depends_on_machines
from portkey_migrate.moves.recipes.own_tasks import RUN
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.subjects.subjects import Subjects


class Repetition(NamedTuple):
    subject: Subject
    dest: str
    items: Sequence[Item]
    why: str
    machine: NodeInventory | None = None  # its new record


def repetitions_before(subjects: Subjects, subject: Subject) -> Iterator[Repetition]:
    """The work to repeat. Machines come first, because one can have caused the failure. Without a failure, only a node examines its machine."""
    if not depends_on_machines(subjects, subject):
        return
    latest = next(reversed(subjects.journal.transitions(subject.id)), None)
    has_failed = latest is not None and (latest.outcome in ("parked", "blocked") or latest.by_itself)
    for node in subjects.plan.nodes.values():
        machine = subjects.find(f"node/{node.name}")
        is_being_installed = not subjects.reached(machine.id, "joined") and _was_configured(subjects, machine)
        if is_being_installed and (has_failed or subject.id == machine.id):
            yield from _of_machine(subjects, machine, node)
    open_ = subjects.journal.open_transition(subject.id)
    if open_ is not None and open_.reaches == INSTALLED and (repetition := changed_installation(subjects, subject)) is not None:
        yield repetition
    if latest is not None and latest.outcome == "parked":
        yield from _of_commands(subjects, subject, latest)


def changed_installation(subjects: Subjects, subject: Subject) -> Repetition | None:
    """The installation with the disk and the MAC address that the plan has now, for a machine to which no configuration was sent yet."""
    if subject.kind != "node" or _sent_configurations(subjects, subject) or (change := changed_machine(subjects, subject)) is None:
        return None
    node = subjects.plan.nodes[subject.name]
    context = subjects.context(subject)
    running = running_on(context, node)
    if running is Running.OLD_SYSTEM:
        _refuse_while_k3s_runs(context, node)
    return Repetition(subject, INSTALLED, recipes.install_again(node, change.machine, running), change.why, change.machine)


def _of_commands(subjects: Subjects, task: Subject, parked: Transition) -> Iterator[Repetition]:
    """The commands of a task have failed, and the plan has other ones now."""
    if parked.direction == "forward" and task.method == subjects.plan.method_of(task.id) == RUN.name:
        items = RUN.forward(subjects.entry(task), subjects.inventory(task))[parked.reaches]
        if items != [stored_items.from_data(row.item) for row in subjects.journal.rows(parked.id)]:
            yield Repetition(task, parked.reaches, items, f"The plan has changed {task.id} since it failed")


def _of_machine(subjects: Subjects, subject: Subject, node: Node) -> Iterator[Repetition]:
    context = subjects.context(subject)
    running = running_on(context, node)
    if running in (Running.MAINTENANCE, Running.OLD_SYSTEM) and context.machine is not None:
        _refuse_while_cluster_is_recorded(subjects, context, node)
        if running is Running.OLD_SYSTEM:
            _refuse_while_k3s_runs(context, node)
        change = changed_machine(subjects, subject)
        machine = change.machine if change is not None else context.machine
        why = f"{node.name} {running.value}" + (f". {change.why}" if change is not None else "")
        yield Repetition(subject, INSTALLED, recipes.install_again(node, machine, running), why, machine)
    elif running is Running.OLD_SYSTEM_BESIDE_TALOS:
        raise refusal(f"{node.name} {running.value}", remedy(node, running))
    elif running is Running.TALOS and subject.state == INSTALLED and (correction := correction_of(context, node)) is not None:
        why = f"The plan has {' and '.join(correction.changes)} for {node.name}"
        yield Repetition(subject, INSTALLED, recipes.correct_configuration(node), why)


def _was_configured(subjects: Subjects, subject: Subject) -> bool:
    """An interrupted call does not count: it may still arrive, and its resumed transition finds that out."""
    unfinished = subjects.journal.open_transition(subject.id)
    if unfinished is not None and unfinished.direction == "back":
        return False
    return any(row.done_at is not None or transition.outcome is not None for transition, row in _sent_configurations(subjects, subject)[-1:])


def _sent_configurations(subjects: Subjects, subject: Subject) -> list[tuple[Transition, Row]]:
    started = subjects.started_rows(subject, subjects.full_lifecycle(subject).first)
    return [(transition, row) for transition, row in started if row.name == ApplyConfig(subject.name).name]


def _refuse_while_k3s_runs(context: Context, node: Node) -> None:
    """Its apps may have written something that no export has."""
    if (context.get(StopK3s(node.name).ref(context)).object or {}).get("active"):
        back = "all" if context.plan.moves_at_once else f"node {node.name}"
        raise Refused(f"somebody has started K3s on {node.name} again, so its disk can have new data", hint=f"migrate rollback {back}")


def _refuse_while_cluster_is_recorded(subjects: Subjects, context: Context, node: Node) -> None:
    """The new cluster ends with its only control plane. The tasks that have built it have to run again, so they are rolled back first."""
    if not context.has_target or not task_of(subjects.plan) or [etcd.name for etcd in control_planes(context)] != [node.name]:
        return
    journal = subjects.journal
    created = journal.transitions(f"task/{task_of(subjects.plan)}")[-1].id
    begun = [journal.transitions(task.id)[-1] for task in journal.subjects() if task.kind == "task" and subjects.recorded_method(task)]
    since = sorted((transition for transition in begun if transition.id >= created), key=lambda transition: -transition.id)
    commands = [Fix(to_copy=f"migrate rollback {arguments(transition.subject)}") for transition in since]
    if commands:
        raise refusal(f"{node.name} has lost Talos, and with it the new cluster", commands)
