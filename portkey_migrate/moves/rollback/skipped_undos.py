"""Refuses a rollback that would leave a change in place without its recipe saying so, for example after a step was renamed."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError, Refused
from portkey_migrate.core.text import listed
from portkey_migrate.journal.rows import Row, Subject, Transition
from portkey_migrate.moves.rollback.stored_recipes import RollbackRecipe

if TYPE_CHECKING:
    from portkey_migrate.moves.engine.subjects import Subjects


def refuse_skipped_undos(subjects: Subjects, subject: Subject, to_state: str, started_rows: Sequence[tuple[Transition, Row]]) -> None:
    """A change that the operator has undone by hand is no reason to refuse, so the rollback can always be completed."""
    recipe = subjects.rollback_recipe(subject) or RollbackRecipe.of(subjects.method(subject), subjects.entry(subject), subjects.inventory(subject))
    unknown = recipe.unknown_undos(to_state, (row for _, row in started_rows))
    if not unknown:
        return
    context = subjects.context(subject)
    skipped = [row for row in unknown if not _is_undone(row, context)]
    if skipped:
        version = next(transition.tool_version for transition, row in started_rows if row is skipped[0])
        steps = [f"{row.name} ({row.undo[0].ref})" for row in skipped]
        raise Refused(
            f"the rollback of {subject.id} to {to_state} would not undo {listed(steps)}",
            why=f"portkey-migrate {version} made that change, and the rollback has no such step: the version or the plan has changed since. "
            "Return to that version and plan, or restore the recorded values by hand (`undo` in the history). Then repeat the rollback",
            hint=f"migrate history {subject.id} -o yaml",
        )


def _is_undone(row: Row, context: Context) -> bool:
    try:
        return all(change.compare(context.get(change.ref)) == "after" for change in row.undo)
    except MigrateError:
        return False
