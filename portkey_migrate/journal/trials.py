"""Reads the trials of the apps that are prepared. A trial from before the latest preparation was about other objects, and does not count."""

import sqlite3
from datetime import datetime
from typing import Any, NamedTuple

from portkey_migrate.core.model.trials import FAILED, JUDGING_STEP, NOT_TRIED, TRIAL, TrialResult, tried_app
from portkey_migrate.journal.rows import Row, Transition, select

_PREPARATION = "SELECT MAX(id) FROM transitions WHERE subject = ? AND leaves = 'planned'"


class Verdict(NamedTuple):
    transition: int
    result: TrialResult


class RecordedTrial(NamedTuple):
    at: datetime
    result: TrialResult | None  # None: it has not come to a verdict
    is_left: bool  # its cluster can still have objects of it
    obstacle: str = ""  # why it could not run
    last_verdict: Verdict | None = None  # its own, or else that of an earlier trial

    @property
    def summary(self) -> str:
        """The rest of a sentence about the trial."""
        if self.result is not None:
            return self.result.summary
        return "could not run" if self.obstacle else "has not finished"

    @property
    def failure(self) -> TrialResult | None:
        """The last verdict, if that is a failure. A trial that cannot run does not undo it."""
        return self.last_verdict.result if self.last_verdict is not None and self.last_verdict.result.outcome == FAILED else None

    def document(self) -> dict[str, Any]:
        """For `-o json`."""
        if self.result is None:
            return {"result": NOT_TRIED, "startSeconds": None, "findings": [self.obstacle]}
        return {"result": self.result.outcome, "startSeconds": self.result.start_seconds, "findings": self.result.sentences}


def latest_trials(db: sqlite3.Connection) -> dict[str, RecordedTrial]:
    """By the id of the app."""
    trials = {}
    for (task,) in db.execute("SELECT kind || '/' || name FROM subjects WHERE position < 0 AND method = ?", (TRIAL,)).fetchall():
        prepared = db.execute(_PREPARATION, (tried_app(task),)).fetchone()[0]
        moves = select(db, Transition, "WHERE subject = ? AND id > ? ORDER BY id", (task, prepared))
        runs = [move for move in moves if move.direction == "forward"]
        if not runs:
            continue
        latest = runs[-1]
        verdict = next(filter(None, (_verdict_of(db, run) for run in reversed(runs))), None)
        result = verdict.result if verdict is not None and verdict.transition == latest.id else None
        obstacle = latest.error if latest.outcome == "blocked" else ""
        is_removed = bool(obstacle) or (moves[-1].direction == "back" and moves[-1].ended is not None)
        trials[tried_app(task)] = RecordedTrial(latest.begun, result, not is_removed, obstacle, verdict)
    return trials


def _verdict_of(db: sqlite3.Connection, run: Transition) -> Verdict | None:
    for row in select(db, Row, 'WHERE "transition" = ? AND name = ?', (run.id, JUDGING_STEP)):
        if row.result is not None and row.done_at is not None:
            return Verdict(run.id, TrialResult.required(row.result))
    return None
