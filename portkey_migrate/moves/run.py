"""What the parts of the transition runner share while one transition runs. `Execution.run` creates it.

The parts know nothing of apps, plans and runbooks. Whatever depends on those is a hook, which `MoveHooks` in `execution.py` implements.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from portkey_migrate.core import events
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.events import EventHandler
from portkey_migrate.core.items import Item
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.ports import OperatorPrompt
from portkey_migrate.journal.rows import Row, Transition
from portkey_migrate.moves.subjects.shared_steps import SharedSteps
from portkey_migrate.moves.subjects.waiting import repeat_until_final

if TYPE_CHECKING:
    from portkey_migrate.journal.writer import Journal

#: Seconds between two progress events of the same wait, which may poll twenty times a second.
REPORT_INTERVAL = 0.5


class StoresCopies(Protocol):
    """What the runner calls of `write_ahead.py`."""

    @property
    def before_row(self) -> Callable[[Transition, Item, Context], None]: ...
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


@dataclass(frozen=True)
class Run:
    """One recorded transition, and the means to run it."""

    transition: Transition
    context: Context
    journal: Journal
    operator: OperatorPrompt
    say: EventHandler
    hooks: Hooks
    shared_steps: SharedSteps | None = None  # None: no other subject moves
    before_change: Callable[[str], None] = lambda _: None  # see `Subjects`
    write_ahead: StoresCopies | None = None  # None: this command stores no copies of the journal

    def wait_for(self, row: Row, check_once: Callable[[], CheckResult], timeout: float) -> CheckResult:
        """Repeats a check until it is final, or until the time-out or the outage limit is reached."""
        reported_at, reported_reason = -REPORT_INTERVAL, ""

        def wait(result: CheckResult, passed: float) -> None:
            nonlocal reported_at, reported_reason
            self.journal.flush()  # a wait may be long, so nothing stays uncommitted
            if passed - reported_at < REPORT_INTERVAL and reported_reason == result.waits_for:
                return
            reported_at, reported_reason = passed, result.waits_for
            is_normal = passed < result.normal_seconds
            self.report_wait(row.name, result.message, passed, result.waits_for, result.progress, is_normal=is_normal)

        left = self.hooks.seconds_until_rollback()
        if left is None or left >= timeout:
            return repeat_until_final(self.context, check_once, timeout, wait)
        result = repeat_until_final(self.context, check_once, max(left, 0.0), wait)
        if result.verdict != "not-yet":
            return result
        return result.changed(message=f"{result.message}. A longer wait would have left no time for a rollback within your limit (`outage`)")

    def report_wait(self, name: str, why: str, passed: float, waits_for: str, progress: float | None = None, *, is_normal: bool = False) -> None:
        event: events.Wait = {"event": "wait", "subject": self.transition.subject, "name": name, "why": why, "for": passed, "waits_for": waits_for}
        if is_normal:
            event["normal"] = True
        self.say(event if progress is None else {**event, "progress": progress})
