"""How the engine tells others what it does: hooks and events.

The transition runner calls the hooks while it runs the rows of a transition: for the runbook, the questions to the operator, and the outage limit.
Events go to the screen, the log and the notifications.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Protocol

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.ports import Clock
from portkey_migrate.journal import outages
from portkey_migrate.journal.rows import Row, Transition

# ---- hooks ----


class StoresCopies(Protocol):
    """What the runner calls of `write_ahead.py`."""

    def before_attempt(self, transition: Transition, row: Row, context: Context) -> None: ...
    def store(self, transition: Transition, context: Context) -> None: ...


@dataclass
class Hooks:
    """The default hooks: they only report whether the operator has pressed Ctrl-C. `MoveHooks` extends them."""

    stopping: Callable[[], bool] = lambda: False
    has_outage: bool = False  # the steps after the operator's confirmation take the app down
    before_confirmation: Callable[[], None] = lambda: None  # before the operator is asked; raises an error if the move may no longer begin

    def before_attempt_is_sent(self, row: Row) -> None:
        """Called after the attempt is written to disk and before its request is sent."""

    def question(self, text: str) -> str:
        """A question as the operator reads it."""
        return text

    def seconds_until_rollback(self) -> float | None:
        """The seconds until an automatic rollback has to begin. None: none will."""
        return None


# ---- events ----

EventHandler = Callable[[Mapping[str, Any]], None]


class OutageEvents:
    """Passes events on. Between `down` and `up` it adds the seconds since the start of the outage, and its limit.

    It reads the journal only once, because a query makes an outage longer.
    """

    def __init__(self, say: EventHandler, clock: Clock, transitions: Sequence[Transition], budget: float) -> None:
        """`transitions`: all transitions of the subject, because an outage may have begun in an earlier command."""
        self._say, self._clock, self._budget = say, clock, budget
        self._since: datetime | None = outages.down_since(transitions)

    def __call__(self, event: Mapping[str, Any]) -> None:
        kind = event.get("event")
        if kind == "down":
            self._since = self._clock.now()
        elif kind == "up":
            self._since = None
        if self._since is not None:
            event = {**event, "down": (self._clock.now() - self._since).total_seconds(), "since": self._since, "budget": self._budget}
        self._say(event)


def resumed_event(transition: Transition, rows: Sequence[Row]) -> dict[str, Any]:
    """The event for a resumed move: who began it, how far it was, and the step that was interrupted."""
    current = next((row for row in rows if row.done_at is None), None)
    was_attempted = current is not None and current.attempt > 0
    return {
        "event": "resumed",
        "subject": transition.subject,
        "who": transition.who,
        "leaves": transition.leaves,
        "reaches": transition.reaches,
        "begun": transition.begun,
        "step": current.n if current is not None else len(rows),
        "of": len(rows),
        "name": current.name if current is not None else "",
        "sent": current.sent_at if current is not None and was_attempted else None,
        "reply": current.reply if current is not None else "",
        "attempt": current.attempt if current is not None else 0,
    }
