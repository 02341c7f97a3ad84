"""What a rollback has to undo, and which objects it may delete: only those that a step of `migrate` has created, identified by uid.

The reply to a POST contains the uid. If the reply was lost, or if Argo CD created the object, a later read recognizes it by our annotation and
records its uid. Any other object of the same name belongs to someone else.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from portkey_migrate.core.cluster.names import identifying_fields
from portkey_migrate.core.errors import MigrateError, NotServed, Refused, Unreachable
from portkey_migrate.core.hints import Fixes, arguments
from portkey_migrate.core.items import Undo
from portkey_migrate.core.model import Change, Observation, Ref, matches
from portkey_migrate.core.model.results import CheckResult, Details, ok, warn
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import listed
from portkey_migrate.journal.rows import NewRow, Row, Subject, Transition
from portkey_migrate.moves.recorded.rollback_rows import rollback_rows
from portkey_migrate.moves.recorded.stored_recipes import RollbackRecipe
from portkey_migrate.moves.subjects.subjects import Subjects
lazy from portkey_migrate.core.cluster.context import Context
lazy from portkey_migrate.journal.writer import Journal

# ---- what the journal has recorded ----


def rows_of_rollback(subjects: Subjects, subject: Subject, to_state: str) -> tuple[list[NewRow], int | None]:
    """The rows of a rollback to this state, and the first transition that it undoes."""
    method, inventory = subjects.method(subject), subjects.inventory(subject)
    others, stand_ins = subjects.shared_steps.rows_of_others(subject, to_state), subjects.shared_steps.stand_ins_to_remove(subject, to_state)
    return rollback_rows(method, subjects.entry(subject), inventory, to_state, _rows_to_undo(subjects, subject, to_state), others, stand_ins)


def refuse_rollback_that_skips(subjects: Subjects, subject: Subject, to_states: Sequence[str]) -> None:
    """Refuses to leave a change in place silently, as after a step was renamed. Each part undoes what the parts before it have left."""
    earlier: set[int] = set()
    for to_state in to_states:
        rows = [(transition, row) for transition, row in _rows_to_undo(subjects, subject, to_state) if transition.id not in earlier]
        _refuse_skipped_undos(subjects, subject, to_state, rows)
        earlier.update(transition.id for transition, _ in rows)


def _refuse_skipped_undos(subjects: Subjects, subject: Subject, to_state: str, started_rows: Sequence[tuple[Transition, Row]]) -> None:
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
            hint=f"migrate history {arguments(subject.id)} -o yaml",
        )


def _is_undone(row: Row, context: Context) -> bool:
    try:
        return all(change.compare(context.get(change.ref)) == "after" for change in row.undo)
    except MigrateError:
        return False


def _rows_to_undo(subjects: Subjects, subject: Subject, to_state: str) -> list[tuple[Transition, Row]]:
    started_rows = subjects.started_rows(subject, to_state)
    if to_state == subject.state:  # undo only the failed transition, not the earlier one that led to this state
        open_ = subjects.journal.open_transition(subject.id)
        started_rows = [(transition, row) for transition, row in started_rows if open_ is not None and transition.id == open_.id]
    return started_rows


# ---- objects that may be deleted ----

#: A uid that no object has. It stands for "no object of ours has this name".
NO_UID = "none"


def record_created_uids(journal: Journal, row: Row, context: Context) -> None:
    """Records the uids of created objects that no reply contained. Called after the step was verified."""
    for undo in row.undo:
        if undo.call == "delete" and (row.n, undo.ref) not in journal.created_uids(row.transition):
            with suppress(Unreachable, NotServed):  # the rollback reads the object again
                observed = context.get(undo.ref)
                if _is_ours(undo, observed):
                    journal.record_uid(row.transition, row.n, undo.ref, observed.uid)


def delete_with_uid(journal: Journal, row: Row, undo: Change, observed: Observation) -> Change:
    """A delete with the uid of the one object that it may delete."""
    assert row.undoes is not None  # noqa: S101 (the row of an undo names the row that it undoes)
    creating_row = journal.row(*row.undoes)
    uids = journal.created_uids(creating_row.transition).get((creating_row.n, undo.ref), ())
    reply_was_lost = not uids or creating_row.in_doubt
    if observed.uid not in uids and reply_was_lost and _is_ours(undo, observed):
        journal.record_uid(creating_row.transition, creating_row.n, undo.ref, observed.uid)
        uids = (*uids, observed.uid)
    return replace(undo, uid=observed.uid if observed.uid in uids else NO_UID)


def row_for_runbook(journal: Journal, row: NewRow) -> NewRow:
    """The row for the rollback runbook: its command deletes the same object as the rollback, by uid."""
    if row.change is None or row.undoes is None or row.change.call != "delete":
        return row
    transition, n = row.undoes
    uids = journal.created_uids(transition).get((n, row.change.ref), ("",))
    return replace(row, change=replace(row.change, uid=uids[-1]))


def kept_result(change: Change, why: str, fix: Fixes = "", details: Details | None = None) -> CheckResult:
    """The result for an object that a rollback leaves in place."""
    return warn(f"{change.ref} stays: {why}", fix, details=details, leftover=str(change.ref))


def _is_ours(undo: Change, observed: Observation) -> bool:
    expected = identifying_fields(undo)
    return bool(expected) and observed.object is not None and matches(observed.object, expected)


# ---- objects that somebody has deleted on Talos ----
# A rollback has nothing to undo in them, and the next move needs them again.


@dataclass(frozen=True)
class RefusedBy(Details):
    check: str


@dataclass(frozen=True)
class _Gone(Details):
    deleted: bool


def result_if_deleted(row: Row, item: Step | Undo, change: Change, seen: Observation) -> CheckResult | None:
    """The result of a row of a rollback that would patch an object which is gone. None: the row has to run."""
    ref, needs_object = change.ref, isinstance(item, Step) and item.verbs == Step.verbs and change.after is not None
    patches = row.change.call == "patch" if row.change is not None else needs_object
    if ref.system != "target" or not patches or (seen.object is not None and not seen.deleting):
        return None
    if ref.kind == "Node":  # Talos creates it, and not `migrate`
        return ok(f"{ref.name} is not in the new cluster")
    return warn(f"{ref} was deleted outside of `migrate`, so nothing is left to undo", details=_Gone(deleted=True))


def deleted_objects(rows: Iterable[Row]) -> list[Ref]:
    """The objects that a rollback did not find."""
    return [*dict.fromkeys(row.change.ref for row in rows if row.change is not None and _Gone.of(row.result))]
