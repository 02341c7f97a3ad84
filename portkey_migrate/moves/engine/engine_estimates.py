"""Writes the expected downtime into a question: what a check has just measured, else that of an earlier move, else the estimate of its method.

A question may contain `{down}` (the move), `{automatic_rollback}`, `{requested_rollback}` and `{rollback_keeps}`. They are filled when the
operator is asked, so that the recorded question is the same in every run.
"""

from __future__ import annotations

from collections.abc import Sequence

from portkey_migrate.core import text_durations
from portkey_migrate.core.model.results import EXPECTED_DOWNTIME, CheckResult
from portkey_migrate.core.recipes import Method
from portkey_migrate.journal import outages
from portkey_migrate.journal.rows import Transition

_STEP = 5  # seconds; one measurement does not allow a more precise estimate
#: What a rollback after the switchover does, by `Guarantee.writes`, and until when.
_ROLLBACK_KEEPS = {
    "kept": "keeps all writes until K3s ends or the image changes",
    "none": "is possible until K3s ends",
    "lost": "loses what was written on Talos",
    "unknown": "may lose what was written on Talos",
}


def fill_in(question: str, transitions: Sequence[Transition], method: Method, results: Sequence[CheckResult | None] = ()) -> str:
    """The question as the operator reads it. `results`: of the rows before it."""
    if "{" not in question:
        return question
    measured = [result.values for result in results if result is not None and EXPECTED_DOWNTIME in result.values]
    of_move = measured[-1]["value"] if measured else outages.last_move(transitions)
    of_rollback = method.rollback_seconds if of_move is None or method.outage_task else of_move  # a rollback has the steps of the move
    return question.format(
        down=about(of_move, method.rollback_seconds) + (f" ({measured[-1][EXPECTED_DOWNTIME]})" if measured else ""),
        automatic_rollback=about(outages.last_automatic_rollback(transitions), of_rollback),
        requested_rollback=about(outages.last_rollback(transitions), of_rollback),
        rollback_keeps=_ROLLBACK_KEEPS[method.guarantee.writes],
    )


def about(measured: float | None, otherwise: float) -> str:
    """`about 2m 10s` if it was measured, else `about 1m (estimate)`."""
    return f"about {rounded(measured)}" if measured is not None else f"about {rounded(otherwise)} (estimate)"


def rounded(seconds: float) -> str:
    """A duration, rounded up to five seconds."""
    return text_durations.duration(max(-(-round(seconds) // _STEP) * _STEP, _STEP))
