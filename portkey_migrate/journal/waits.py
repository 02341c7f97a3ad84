"""Finds what the entrances have counted for a downtime. The count is a row of the transition that ends it, or of the next one."""

from collections.abc import Iterable, Sequence
from datetime import datetime
from itertools import takewhile

from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.model.shown_details import NO_COUNT, ConnectionCount
from portkey_migrate.journal import outages
lazy from portkey_migrate.journal.rows import Row, Transition

COUNT = "count-connections:"  # begins the name of that row
TOPIC = "downtime"  # among the facts of an app


def start_of_count(moves: Sequence[Transition]) -> datetime | None:
    """When the downtime of the latest move or rollback began. None: it has recorded none, as after a rollback by hand."""
    for downtime in outages.outages(moves)[-1:]:
        if downtime.until is None or moves[-1].direction == "forward" or downtime.until > moves[-1].begun:
            return downtime.since
    return None


def counted(after: Transition, moves: Sequence[Transition], rows: Iterable[Row]) -> CheckResult:
    """The count for the downtime to which the transition `after` belongs. `moves`: those of its app, the oldest first.

    It has `NO_COUNT` if the count is missing or has failed.
    """
    later = takewhile(lambda move: move.down_from is None, (move for move in moves if move.id > after.id))
    ids = {after.id, *(move.id for move in later)}
    results = (row.result for row in rows if row.transition in ids and row.name.startswith(COUNT))
    return next((result for result in results if result is not None and ConnectionCount.of(result)), ok("connections not counted", details=NO_COUNT))


def of_last_downtime(moves: Sequence[Transition], rows: Sequence[Row]) -> str:
    """The count for an app's latest downtime. "": it has not ended, or the app has no relays."""
    downtimes = outages.outages(moves)
    if not downtimes or downtimes[-1].until is None or not any(row.name.startswith("lead-back:") for row in rows):
        return ""
    return counted(downtimes[-1].ended, moves, rows).message
