"""Whether a machine can still return to K3s after Talos was told to overwrite its disk. Only the old system can prove that, by starting."""

from dataclasses import replace
from functools import partial
from itertools import takewhile

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Refused
from portkey_migrate.core.events import EventHandler
from portkey_migrate.core.hints import Hint
from portkey_migrate.core.model import Node
from portkey_migrate.core.model.hardware import Disk
from portkey_migrate.core.model.results import CheckResult, block, not_yet, ok
from portkey_migrate.journal.erased_disks import K3sDisk, k3s_disk
from portkey_migrate.journal.rows import Row, Subject
from portkey_migrate.journal.way_back import K3s, Way, WayBack, way_back
from portkey_migrate.machines.k3s.hosts import StopK3s
from portkey_migrate.machines.talos.discovery import hardware_of
from portkey_migrate.machines.talos.running_system import old_system
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.subjects.waiting import repeat_until_final

_BOOT = 300.0  # seconds
_WAY_ON = Hint("migrate advance", "goes on to Talos")


def k3s_disk_of(subjects: Subjects, subject: Subject) -> K3sDisk:
    rows: list[Row] = []
    for transition in takewhile(lambda move: move.direction == "forward", reversed(subjects.journal.transitions(subject.id))):
        rows += subjects.journal.rows(transition.id)
    return k3s_disk(rows)


def way_back_of(subjects: Subjects, app: Subject, *, is_closed: bool = False) -> WayBack:
    """What `migrate status` says about the rollback of an app that runs on Talos."""
    known = subjects.journal.subjects()
    erased = {node.id for node in known if node.kind == "node" and k3s_disk_of(subjects, node) is K3sDisk.ERASED}
    moved = replace(app, strategy=subjects.strategy(app))
    return way_back(moved, subjects.journal.check_records(app.id), K3s.of(known, erased), is_closed=is_closed)


def refuse_app_without_way_back(subjects: Subjects, subject: Subject) -> None:
    """Comes before all other guards, whose remedies would cost a downtime for nothing. A rollback that has begun has to end."""
    if subject.kind != "app" or subject.serves != "target" or subjects.journal.open_transition(subject.id) is not None:
        return
    answer = way_back_of(subjects, subject)
    if answer.way is Way.DESTROYED:
        why = f"{answer.why}, and its K3s disk is erased" if answer.why else "a disk that K3s needs is erased"
        raise Refused(f"{subject.id} can no longer be rolled back to K3s", why=why, hint="migrate status")


def why_no_rollback(subjects: Subjects, subject: Subject, back_to: str) -> str:
    """What is known to have made a rollback impossible, or ""."""
    if subject.kind == "node":
        return "Talos has erased its K3s disk" if k3s_disk_of(subjects, subject) is K3sDisk.ERASED else ""
    step = subjects.step_without_undo(subject, back_to)
    return f"{step} has no undo" if step else ""


def prove_k3s_disk(subjects: Subjects, subject: Subject, say: EventHandler, command: str) -> None:
    """Has the operator start the old system of a machine whose disk may be erased. Raises an error unless that answers with its K3s."""
    if subject.kind != "node" or k3s_disk_of(subjects, subject) is not K3sDisk.MAY_BE_ERASED:
        return
    context = subjects.context(subject)
    assert context.node is not None  # noqa: S101 (the subject is a node)
    look = partial(look_at_k3s_disk, context, context.node)
    result = repeat_until_final(context, look, 0.0)
    if result.verdict == "not-yet":
        _ask_to_start(subjects, subject, command)
        say({"event": "note", "text": f"Waiting up to {_BOOT / 60:.0f} minutes for the old system of {subject.name}."})
        result = repeat_until_final(context, look, _BOOT)
    if not result.passes:
        hints = [_WAY_ON, Hint(command, "when its old system answers")] if result.verdict == "not-yet" else [_WAY_ON]
        raise Refused(f"{subject.id} cannot return to K3s: {result.message}", hint=hints)


def _ask_to_start(subjects: Subjects, subject: Subject, command: str) -> None:
    name = subject.name
    question = f"Talos may have erased K3s on {name}. Switch {name} off, remove the stick, and boot it from its K3s disk. Is it running?"
    answer = subjects.ports.operator.answer(question)
    if answer is None:
        raise Refused(f"there is no terminal to ask on: {question}", hint=Hint(command, "on a terminal, or when it runs"))
    if not answer:
        raise Refused(f"{subject.id} cannot return to K3s without its old system", why="start it from the Talos ISO again", hint=_WAY_ON)


def look_at_k3s_disk(context: Context, node: Node) -> CheckResult:
    """The system can start although another disk with the data of K3s was erased, so each disk has to be mounted as before."""
    now = old_system(context, node)
    if now is None:
        if context.migration.run_check("talos-runs-from-its-disk").verdict == "ok":
            return block("Talos has replaced K3s on its disk")
        return not_yet("its old system does not answer, so its disk may be erased", retry_after=5.0)
    for old in hardware_of(context, node).disks:  # not only the one for Talos, which the plan can have changed since
        if old.has_k3s and not any(_is_unchanged(old, disk) for disk in now.disks):
            return block(f"its old system no longer has {old}")
    if context.get(StopK3s(node.name).ref(context)).object is None:
        return block("its system has no K3s")
    return ok()


def _is_unchanged(old: Disk, now: Disk) -> bool:
    is_same_disk = (old.size, old.serial, old.wwid) == (now.size, now.serial, now.wwid)
    return is_same_disk and now.has_k3s and not now.has_talos and now.content == old.content
