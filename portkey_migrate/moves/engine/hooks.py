"""Called by the transition runner while it runs the rows of a transition: for the runbook, the questions to the operator, and the outage limit."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from portkey_migrate.core.cluster.context import Context
    from portkey_migrate.journal.rows import Row, Transition


class StoresCopies(Protocol):
    """What the runner calls of `write_ahead.py`."""

    def before_attempt(self, transition: Transition, row: Row, context: Context) -> None: ...
    def store(self, transition: Transition, context: Context) -> None: ...


@dataclass
class Hooks:
    """The default hooks: they only report whether the operator has pressed Ctrl-C. `MoveHooks` extends them."""

    stopping: Callable[[], bool] = lambda: False
    has_outage: bool = False  # the steps after the operator's confirmation take the app down

    def before_attempt_is_sent(self, row: Row) -> None:
        """Called after the attempt is written to disk and before its request is sent."""

    def before_confirmation(self) -> None:
        """Called before the operator is asked to confirm the switchover. Raises an error if the move may no longer begin."""

    def question(self, text: str) -> str:
        """A question as the operator reads it."""
        return text

    def seconds_until_rollback(self) -> float | None:
        """The seconds until an automatic rollback has to begin. None: none will."""
        return None
