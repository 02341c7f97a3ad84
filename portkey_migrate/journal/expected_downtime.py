"""Chooses the downtime that questions and screens announce for an app.

The first source that exists decides:

    for a move        the longer one of its last move and of the estimate, which knows today's data (`data/downtime.py`) and its trial
    for a rollback    its last rollback, its last move, the estimate

An earlier downtime counts only if one command has begun and ended it as planned. Any other has the length of a fault, or of the operator's absence.
"""

import math
from collections.abc import Iterable, Sequence
from datetime import datetime
from typing import NamedTuple

from portkey_migrate.core.model.effects import INTERRUPTED, LOST_COMPUTER
from portkey_migrate.core.model.estimates import Estimate, EstimateSummary
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.model.tasks import ROLLING
from portkey_migrate.core.text import duration
from portkey_migrate.journal.outages import Outage, outages
from portkey_migrate.journal.rows import CheckRecord, Row, Transition

_STEP = 5  # seconds; one measurement does not allow more precision
_EXACT_BELOW = 20  # seconds; such a step would nearly double a short downtime


class Downtime(NamedTuple):
    """An expected downtime with its basis."""

    seconds: float | None = None  # None: nothing was measured
    basis: str = ""

    def __str__(self) -> str:
        return "not measured yet" if self.seconds is None else f"about {rounded(self.seconds)} ({self.basis})"


class Downtimes(NamedTuple):
    """What to expect of an app in each direction."""

    move: Downtime = Downtime()
    rollback: Downtime = Downtime()


def expected_downtimes(
    transitions: Sequence[Transition], rows: Iterable[Row], records: Sequence[CheckRecord], start_in_trial: float = 0.0
) -> Downtimes:
    """The table above, for the history of one app. `start_in_trial`: the seconds that its start on Talos took there."""
    measured: dict[str, float] = {}
    for outage in outages(transitions):
        if _went_as_planned(outage, transitions, records):
            measured[outage.began.direction] = outage.seconds()
    result = _newest_estimate(rows, records)
    summary = EstimateSummary.of(result)
    rollback = Downtime(summary.value if summary else None, "estimate")
    if estimate := Estimate.of(result):
        summary = estimate.with_trial(start_in_trial).summary
    move = Downtime(float(summary.value), f"estimate: {summary.expected_downtime}") if summary else Downtime()
    if "forward" in measured:
        rollback = Downtime(measured["forward"], "as in its move")
        if measured["forward"] >= (move.seconds or 0.0):
            move = Downtime(measured["forward"], "as in its last move")
    if "back" in measured:
        rollback = Downtime(measured["back"], "last time")
    return Downtimes(move, rollback)


def interruption(transition: Transition, now: datetime) -> CheckRecord:
    """The record of a command that finds its app down."""
    result = ok("an earlier command began this downtime")
    return CheckRecord(transition.subject, "downtime-was-interrupted", result, now, transition.id, data={"effect": INTERRUPTED})


def rounded(seconds: float) -> str:
    """A duration in whole seconds. A longer one is rounded up to five."""
    whole = max(round(seconds), 1)
    return duration(whole if whole < _EXACT_BELOW else math.ceil(whole / _STEP) * _STEP)


def _went_as_planned(outage: Outage, transitions: Sequence[Transition], records: Sequence[CheckRecord]) -> bool:
    """The end of an outage is stored with its start, so only the times show which transitions have run meanwhile."""
    first: Transition = outage.began
    if outage.until is None or first.strategy != ROLLING or first.who == LOST_COMPUTER:
        return False
    if any(record.data.get("effect") == INTERRUPTED and outage.since <= record.at <= outage.until for record in records):
        return False
    later = [move for move in transitions if move.id > first.id and move.begun < outage.until]
    last = later[-1] if later else first
    if first.direction == "back":
        return last is first and first.purpose is None and not first.by_itself
    return last.reaches == "routed" and last.outcome == "done"


def _newest_estimate(rows: Iterable[Row], records: Sequence[CheckRecord]) -> CheckResult | None:
    """The result that has it. None: no check has made one."""
    results = [(record.at, record.result) for record in records]
    results += [(row.done_at, row.result) for row in rows if row.done_at is not None and row.result is not None]
    estimates = {at: result for at, result in results if EstimateSummary.of(result)}
    return estimates[max(estimates)] if estimates else None
