"""Requests without a reply, which may land after a read has not found their change. The sender and the runner ask before they rely on a read."""

from datetime import datetime, timedelta

from portkey_migrate.core.cluster.names import has_annotations
from portkey_migrate.core.items import Undo
from portkey_migrate.core.model import Change, Observation
from portkey_migrate.core.steps import OnRollback
from portkey_migrate.journal.rows import Row
from portkey_migrate.moves.engine.next_action import LateRequest
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.run import Run
lazy from portkey_migrate.journal.writer import Journal

#: A request without reply may still land until the API server's own time-out (60 s, facts/kubernetes#requests-without-a-reply).
SERVER_TIMEOUT = 60.0


def undone_by(row: Row, journal: Journal) -> Row | None:
    """The row of the move that this row of a rollback undoes, if its request got no reply."""
    if row.undoes is None or row.change is None:
        return None
    forward = journal.row(*row.undoes)
    same = forward.change is not None and forward.change.ref == row.change.ref
    is_helper = isinstance(item := stored_items.from_data(row.item), Undo) and item.step.on_rollback is OnRollback.REMOVE_HELPER
    return forward if forward.in_doubt and (same or is_helper) else None


def what_stops(unanswered: Row, undo: Change, seen: Observation, now: datetime) -> LateRequest:
    if seen.object is None or undo.replaced(seen) or not has_annotations(undo.ref):
        return LateRequest.STOPPED_BY_TIME if now < _expires_at(unanswered) else LateRequest.NONE
    return LateRequest.STOPPED_BY_VERSION if seen.version == unanswered.sent_under else LateRequest.NONE


def outwait(unanswered: Row, run: Run) -> bool:
    """Waits until the request can no longer land. False: no wait was needed."""
    left = (_expires_at(unanswered) - run.context.now()).total_seconds()
    if left <= 0:
        return False
    run.journal.flush()
    run.report_wait(unanswered.name, "a request without a reply may still land", 0.0, "the server's time-out")
    run.context.clock.sleep(left)
    return True


def outwait_step(name: str, waiting: Row, run: Run) -> None:
    """Waits until no request of this step can land any more, from any transition of the subject. The row that waits can have the same name."""
    for transition in run.journal.transitions(run.transition.subject):
        for row in run.journal.rows(transition.id):
            if row.name == name and row.in_doubt and (row.transition, row.n) != (waiting.transition, waiting.n):
                outwait(row, run)


def _expires_at(unanswered: Row) -> datetime:
    if unanswered.doubt_until is not None:
        return unanswered.doubt_until
    assert unanswered.sent_at is not None  # noqa: S101 (an attempt is recorded with its time)
    return unanswered.sent_at + timedelta(seconds=SERVER_TIMEOUT)
