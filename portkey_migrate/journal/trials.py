"""Reads the trials of the apps that are prepared. A trial from before the latest preparation was about other objects, and does not count."""

from __future__ import annotations

import sqlite3
from datetime import datetime
from typing import NamedTuple

from portkey_migrate.core.model.trials import JUDGING_STEP, TRIAL, TrialResult, tried_app
from portkey_migrate.journal.rows import Row, Transition, select

_PREPARATION = "SELECT MAX(id) FROM transitions WHERE subject = ? AND leaves = 'planned'"


class RecordedTrial(NamedTuple):
    at: datetime
    result: TrialResult | None  # None: it has not come to a verdict
    is_left: bool  # Talos can still have objects of it


def latest_trials(db: sqlite3.Connection) -> dict[str, RecordedTrial]:
    """By the id of the app."""
    trials = {}
    for (task,) in db.execute("SELECT kind || '/' || name FROM subjects WHERE position < 0 AND method = ?", (TRIAL,)).fetchall():
        prepared = db.execute(_PREPARATION, (tried_app(task),)).fetchone()[0]
        moves = select(db, Transition, "WHERE subject = ? AND id > ? ORDER BY id", (task, prepared))
        for move in [move for move in moves if move.direction == "forward"][-1:]:
            judged = select(db, Row, 'WHERE "transition" = ? AND name = ?', (move.id, JUDGING_STEP))[0].result
            is_removed = moves[-1].direction == "back" and moves[-1].ended is not None
            trials[tried_app(task)] = RecordedTrial(move.begun, TrialResult(**judged.values) if judged is not None else None, not is_removed)
    return trials
