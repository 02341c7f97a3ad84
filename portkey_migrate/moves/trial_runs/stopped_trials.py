"""Removes the trial that a move has only stopped, at the end of the command after which its app rests again."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from portkey_migrate.core.errors import Interrupted, MigrateError, Refused, RolledBack, Usage
from portkey_migrate.core.model.trials import trial_task
from portkey_migrate.moves.engine.execution import Execution
from portkey_migrate.moves.rollback.without_talos import rows_to_complete
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.systems.kube import kube_of


@contextmanager
def removing_afterwards(execution: Execution, id_: str, remove: Callable[[str], None]) -> Iterator[None]:
    """Encloses a command on any subject. After an error that needs the operator or a cluster, the removal is left to the next command."""
    try:
        yield
    except Refused, RolledBack, Usage:
        _remove_if_due(execution, id_, remove)
        raise
    _remove_if_due(execution, id_, remove)


def _remove_if_due(execution: Execution, id_: str, remove: Callable[[str], None]) -> None:
    """A failure is only a warning, because the result of the command is that of the app."""
    subjects = execution.subjects
    if not _is_due(subjects, id_):
        return
    try:
        kube_of(subjects.context(subjects.find(id_)), "target").version()  # a step would wait for minutes if Talos is off
        remove(id_)
    except MigrateError as error:
        why = "" if isinstance(error, Interrupted) else f": {error.what.rstrip('.')}"
        text = f"Warning: the trial of {id_} is not removed yet{why}. The next `advance` or `rollback` of the app removes it."
        execution.say({"event": "note", "text": text})


def _is_due(subjects: Subjects, id_: str) -> bool:
    """A trial that the owner has kept is newer than each transition of its app."""
    journal = subjects.journal
    trial = journal.latest_trials().get(id_)
    if trial is None or not trial.is_left or journal.transitions(id_)[-1].id < journal.transitions(trial_task(id_))[-1].id:
        return False
    app = subjects.find(id_)
    life = subjects.full_lifecycle(app)
    is_moving = journal.open_transition(id_) is not None or bool(rows_to_complete(journal, id_))
    return life.rests(app.state) and app.state not in life.one_way and not is_moving
