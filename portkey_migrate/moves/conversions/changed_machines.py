"""Finds the conversions whose plan has changed since they were recorded. `machines/talos/replanning.py` says what counts as a change.

A transition before the installation takes the new record along. The installation itself is repeated with it (`repetitions.py`), after a question
that names the new disk.
"""

from itertools import chain

from portkey_migrate.core.errors import Blocked
from portkey_migrate.core.items import Undo
from portkey_migrate.core.model import NodeInventory
from portkey_migrate.journal.rows import Subject
from portkey_migrate.machines.proxmox.steps import PowerOn
from portkey_migrate.machines.talos.replanning import Replanned, replanned
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.systems.talos import install_disk

INSTALLED = "installed"


def changed_machine(subjects: Subjects, subject: Subject) -> Replanned | None:
    """The new record of a node. None: its conversion has not begun, or has the plan's values. Raises `Blocked` if those cannot be used."""
    if subject.kind != "node" or not subjects.recorded_method(subject):
        return None
    context = subjects.context(subject, subjects.journal.open_transition(subject.id))
    if context.node is None or context.machine is None:
        return None
    return replanned(context, context.node, context.machine, _recorded_vm(subjects, subject))


def _recorded_vm(subjects: Subjects, subject: Subject) -> int:
    """The VM that the stored rollback switches off; 0: none."""
    back = subjects.method(subject).back(subjects.entry(subject), subjects.inventory(subject))
    steps = (item.step for item in chain.from_iterable(back.values()) if isinstance(item, Undo))
    return next((step.vm for step in steps if isinstance(step, PowerOn)), 0)


def end_outdated_transition(subjects: Subjects, subject: Subject) -> None:
    """Ends an interrupted transition that has sent nothing, and whose question can name the old disk. `advance` then begins a new one."""
    open_ = subjects.journal.open_transition(subject.id)
    if subject.kind != "node" or open_ is None or open_.reaches in (INSTALLED, "joined"):
        return
    has_sent = any(row.attempt for row in subjects.journal.rows(open_.id))
    try:
        is_outdated = changed_machine(subjects, subject) is not None
    except Blocked:
        if has_sent or subject.state != subjects.full_lifecycle(subject).first:
            raise
        is_outdated = True  # the machine is untouched, so it is read and checked anew
    if is_outdated and not has_sent:
        subjects.journal.end_transition(open_.id, state=open_.leaves, outcome="blocked", why=f"the plan for {subject.name} has changed")


def warning_of_late_change(subjects: Subjects, subject: Subject) -> str:
    """The warning for a disk that was changed in the plan after Talos was installed, or ""."""
    node = subjects.plan.nodes.get(subject.name)
    machine = subjects.inventory(subject)
    if node is None or not isinstance(machine, NodeInventory) or machine.hardware is None:
        return ""
    if not install_disk.has_changed(machine.hardware, node, subjects.plan.home):
        return ""
    installed = machine.hardware.erased_disks[0].lasting_name
    return f"Warning: the plan now names another disk for {node.name}, but Talos was already installed on {installed}, and stays there."
