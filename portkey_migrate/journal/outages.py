"""Computes the outages of a subject from its transitions, for screens and for the engine's estimates.

An outage usually spans several transitions: it begins in the one to `quiesced` and ends in the one to `routed`, or in a rollback.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from portkey_migrate.core.model.shown_details import WaitLimit


@dataclass
class Outage:
    """One outage of one subject."""

    began: Any  # the transition that began it
    ended: Any  # the transition that ended it, or the latest one so far
    since: datetime
    until: datetime | None = None  # None: users are still down

    def seconds(self, now: datetime | None = None) -> float:
        """Its duration, up to `now` if it has not ended."""
        end = self.until or now
        return max((end - self.since).total_seconds(), 0.0) if end is not None else 0.0


def outages(transitions: Sequence[Any]) -> list[Outage]:
    """All outages, the oldest first. `transitions`: all of one subject, the oldest first."""
    out: list[Outage] = []
    for move in transitions:
        if out and out[-1].until is None:
            out[-1].ended, out[-1].until = move, move.down_to
        elif move.down_from is not None:
            out.append(Outage(move, move, move.down_from, move.down_to))
    return out


def connection_wait(move: Any, rows: Iterable[Any]) -> float:
    """The limit in seconds for the connections that have waited for a transition. 0: it has recorded none."""
    results = (row.result for row in rows if row.transition == move.id and row.name.startswith("lead-back:") and row.result is not None)
    return max((float(WaitLimit.required(result).connection_wait) for result in results), default=0.0)


def is_commit(move: Any) -> bool:
    """Whether a transition gives an app that runs on Talos to GitOps. It changes no route, and begins no outage."""
    return (move.direction, move.reaches) == ("forward", "committed")


def down_since(moves: Sequence[Any]) -> datetime | None:
    """The start of the outage that has not ended. None: users are served."""
    return next((outage.since for outage in outages(moves) if outage.until is None), None)


def is_down(moves: Sequence[Any]) -> bool:
    """Whether one of the transitions of an app has begun a downtime that has not ended."""
    return down_since(moves) is not None
