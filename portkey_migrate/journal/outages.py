"""Computes the outages of a subject from its transitions, for screens and for the engine's estimates.

An outage usually spans several transitions: it begins in the one to `quiesced` and ends in the one to `routed`, or in a rollback.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import datetime
from typing import Any


class Outage:
    """One outage of one subject."""

    def __init__(self, began: Any) -> None:
        """`began`: the transition that began it."""
        self.since: datetime = began.down_from
        self.until: datetime | None = None  # None: users are still down
        self.began = began
        self.ended = began  # the transition that ended it, or the latest one so far

    def seconds(self, now: datetime | None = None) -> float:
        """Its duration, up to `now` if it has not ended."""
        end = self.until or now
        return max((end - self.since).total_seconds(), 0.0) if end is not None else 0.0


def outages(transitions: Sequence[Any]) -> list[Outage]:
    """All outages, the oldest first. `transitions`: all of one subject, the oldest first."""
    out: list[Outage] = []
    open_: Outage | None = None
    for move in transitions:
        if open_ is None and move.down_from is not None:
            open_ = Outage(move)
            out.append(open_)
        if open_ is not None:
            open_.ended, open_.until = move, move.down_to
            if move.down_to is not None:
                open_ = None
    return out


def last_move(transitions: Sequence[Any]) -> float | None:
    """The downtime in seconds of the latest move to Talos. None: never measured."""
    return _newest(outage.seconds() for outage in _finished(transitions, "forward", "forward"))


def last_rollback(transitions: Sequence[Any]) -> float | None:
    """The downtime in seconds of the latest rollback that an operator requested. None: never measured."""
    return _newest(outage.seconds() for outage in _finished(transitions, "back", "back"))


def last_automatic_rollback(transitions: Sequence[Any]) -> float | None:
    """Seconds from the failure until users were back on K3s, in the latest automatic rollback. None: never measured."""
    return _newest((outage.until - outage.ended.begun).total_seconds() for outage in _finished(transitions, "forward", "back") if outage.until)


def _finished(transitions: Sequence[Any], began: str, ended: str) -> list[Outage]:
    return [outage for outage in outages(transitions) if outage.until and (outage.began.direction, outage.ended.direction) == (began, ended)]


def _newest(seconds: Iterable[float]) -> float | None:
    measured = list(seconds)
    return measured[-1] if measured else None


def is_down(moves: Iterable[Any]) -> bool:
    """Whether one of the transitions of an app has begun a downtime that has not ended."""
    return any(move.down_from and not move.down_to for move in moves)
