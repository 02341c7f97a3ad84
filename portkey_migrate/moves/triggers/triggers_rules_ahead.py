"""Runs the rules of a subject's next transition without firing its trigger, for `migrate preflight`."""

from __future__ import annotations

from typing import NoReturn

from portkey_migrate.core.errors import MigrateError
from portkey_migrate.journal.rows import Subject, Transition
from portkey_migrate.moves.engine.execution import Execution
from portkey_migrate.moves.engine.subjects import Subjects
from portkey_migrate.moves.state_machines.lifecycle import ADVANCE
from portkey_migrate.moves.triggers.forward import Advance
from portkey_migrate.moves.triggers.preconditions import Preconditions


def rules_ahead(subjects: Subjects, subject: Subject) -> dict[str, MigrateError | None]:
    """The refusal of each rule by its name, or None if it passes. Without the rules about questions, which depend on how `advance` is called."""
    life = subjects.lifecycle(subject)
    arrow = life.arrow(ADVANCE, subject.state, life.next(subject.state) or subject.state)
    if arrow is None:
        return {}
    is_interrupted = subjects.journal.open_transition(subject.id) is not None
    execution = Execution(subjects, Preconditions(subjects, lambda _: None), lambda _: None, lambda: False)
    model = Advance(life, subject, arrow.dest, execution, _raise, arrow.dest)
    results: dict[str, MigrateError | None] = {}
    for rule in arrow.rules if not is_interrupted else ():  # an interrupted transition has passed them
        if not rule.asks:
            model.run_rule(rule)
            results[rule.name] = model.refusals.pop() if model.refusals else None
    return results


def _raise(transition: Transition, subject: Subject, error: MigrateError) -> NoReturn:
    raise error
