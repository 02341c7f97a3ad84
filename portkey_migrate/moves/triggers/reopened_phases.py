"""What a rollback resets beside its subject: its phase is open again, so that `advance` does not go on without it."""

from portkey_migrate.core.events import EventHandler
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves.state_machines.phase import CLOSED, OPEN, PHASE, SOAKING
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.triggers.without_steps import Reopen, Reset


def reopen(subjects: Subjects, id_: str, say: EventHandler) -> None:
    """Opens the phase of a subject that was rolled back."""
    _ask_again(subjects, subjects.find(id_))
    phase = next((one for one in subjects.plan.phases if one.name == subjects.plan.phase_of(id_)), None)
    if phase is None or subjects.find(phase.id).state not in (SOAKING, CLOSED) or subjects.goal(id_) is None:
        return
    Reopen(PHASE, subjects.find(phase.id), OPEN, subjects.journal).fire()
    say({"event": "note", "text": f"{phase.id} is open again"})


def _ask_again(subjects: Subjects, subject: Subject) -> None:
    """After the rollback of the last app that had stopped, the next downtime of all apps needs another question."""
    task = subjects.method(subject).outage_task
    if task and not subjects.others_have_stopped(subject):
        question = subjects.find(task)
        life = subjects.full_lifecycle(question)
        Reset(life, question, life.first, subjects.journal).fire()
