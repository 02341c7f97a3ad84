"""Decides which objects a rollback may delete: only those that a step of `migrate` has created, identified by uid.

The reply to a POST contains the uid. If the reply was lost, or if Argo CD created the object, a later read recognizes it by our annotation and
records its uid. Any other object of the same name belongs to someone else.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from portkey_migrate.core.cluster.names import identifying_fields
from portkey_migrate.core.errors import NotServed, Unreachable
from portkey_migrate.core.model import Change, Observation, matches
from portkey_migrate.core.model.results import LEFTOVER, CheckResult, warn

if TYPE_CHECKING:
    from portkey_migrate.core.cluster.context import Context
    from portkey_migrate.journal.rows import NewRow, Row
    from portkey_migrate.journal.writer import Journal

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


def kept_result(change: Change, why: str, fix: str = "", **values: str) -> CheckResult:
    """The result for an object that a rollback leaves in place."""
    return warn(f"{change.ref} stays: {why}", fix, **values, **{LEFTOVER: str(change.ref)})


def _is_ours(undo: Change, observed: Observation) -> bool:
    expected = identifying_fields(undo)
    return bool(expected) and observed.object is not None and matches(observed.object, expected)
