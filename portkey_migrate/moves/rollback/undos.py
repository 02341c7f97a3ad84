"""Reads from the journal what the rollback of a subject has to undo."""

from __future__ import annotations

from collections.abc import Sequence

from portkey_migrate.journal.rows import NewRow, Row, Subject, Transition
from portkey_migrate.moves.engine.subjects import Subjects
from portkey_migrate.moves.rollback.rows import rollback_rows
from portkey_migrate.moves.rollback.skipped_undos import refuse_skipped_undos


def rows_of_rollback(subjects: Subjects, subject: Subject, to_state: str) -> tuple[list[NewRow], int | None]:
    """The rows of a rollback to this state, and the first transition that it undoes."""
    method, inventory = subjects.method(subject), subjects.inventory(subject)
    others, stand_ins = subjects.shared_steps.rows_of_others(subject, to_state), subjects.shared_steps.stand_ins_to_remove(subject, to_state)
    return rollback_rows(method, subjects.entry(subject), inventory, to_state, _rows_to_undo(subjects, subject, to_state), others, stand_ins)


def refuse_rollback_that_skips(subjects: Subjects, subject: Subject, to_states: Sequence[str]) -> None:
    """Checks all parts of a rollback before the first one begins. Each part undoes what the parts before it have left."""
    earlier: set[int] = set()
    for to_state in to_states:
        rows = [(transition, row) for transition, row in _rows_to_undo(subjects, subject, to_state) if transition.id not in earlier]
        refuse_skipped_undos(subjects, subject, to_state, rows)
        earlier.update(transition.id for transition, _ in rows)


def _rows_to_undo(subjects: Subjects, subject: Subject, to_state: str) -> list[tuple[Transition, Row]]:
    started_rows = subjects.started_rows(subject, to_state)
    if to_state == subject.state:  # undo only the failed transition, not the earlier one that led to this state
        open_ = subjects.journal.open_transition(subject.id)
        started_rows = [(transition, row) for transition, row in started_rows if open_ is not None and transition.id == open_.id]
    return started_rows
