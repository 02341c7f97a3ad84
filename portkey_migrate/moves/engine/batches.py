"""Applies a step and waits until it has taken effect. The runner calls it for one row at a time, but some later rows have to be sent meanwhile.

For example, a web server gets ready only when its database runs. So both are started at the first of their rows, and each row then waits for its own.
"""

from collections import Counter
from dataclasses import dataclass, field
from functools import partial

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import NeedsOperator
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.items import Undo, step_of
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.core.steps import PodStart, Step
from portkey_migrate.data.downtime import seconds_for_pods
from portkey_migrate.journal.rows import Row
from portkey_migrate.moves.after_start.attended_starts import AttendedStarts
from portkey_migrate.moves.engine.sender import AppliedChange, Sender
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.rollback.without_talos import is_postponed
from portkey_migrate.moves.run import Run
from portkey_migrate.systems.local import log

#: How often one command sends a change again whose work was lost.
REPEATS = 2


def _first_start(context: Context, _transition: str) -> float:
    return context.clock.monotonic()


@dataclass
class Batches:
    """The changes of one transition between their call and their verification."""

    run: Run
    sender: Sender
    _sent_ahead: dict[int, AppliedChange] = field(default_factory=dict)  # by the number of their row
    _repeats: Counter[int] = field(default_factory=Counter)  # by the number of a row

    def __post_init__(self) -> None:
        self._attended = AttendedStarts(self.run)

    def complete(self, row: Row, item: Step | Undo) -> tuple[AppliedChange, CheckResult]:
        """Returns the change, and the result of its verification."""
        occasion = self._attended.before(row, item)
        applied = self._sent_ahead.pop(row.n, None) or self._left_to_others(row, item) or self._apply_together(row, item)
        step = step_of(item)
        for_pods = seconds_for_pods(self.run.context) if step.pod_start in (PodStart.AWAITED, PodStart.TOGETHER) else 0.0
        timeout = max(step.seconds_to_verify(self.run.context) if isinstance(item, Step) else step.send_timeout or step.timeout, for_pods)
        self._sent_ahead[row.n] = applied
        result = applied.kept or self._attended.wait_for(occasion, row, partial(self._verify_batch, row.n, item), timeout)
        applied = self._sent_ahead.pop(row.n)  # it can have been sent again
        self._remember(item, applied)
        if not result.passes and result.can_resume:
            raise self._park_with_its_work(row, result)
        return applied, result

    def _park_with_its_work(self, row: Row, result: CheckResult) -> NeedsOperator:
        """The error is not among the failures of a step, so no automatic rollback follows."""
        subject = self.run.transition.subject
        what = f"{row.name}: {result.message}"
        self.run.journal.park(self.run.transition.id, what)
        ways = (Hint(f"migrate advance {arguments(subject)}", "resumes the copy"), Hint(f"migrate rollback {arguments(subject)}", "deletes it"))
        safe = "The app was not stopped. The files that have arrived stay."
        return NeedsOperator(f"{subject} has stopped: {what}", why=result.fix, safe=safe, hint=ways, step=row.name)

    def _left_to_others(self, row: Row, item: Step | Undo) -> AppliedChange | None:
        """An undo that is not sent, because another app still needs the change."""
        if self.run.shared_steps is None or not isinstance(item, Undo) or not item.step.sharing.is_with_apps or row.change is None:
            return None
        result = self.run.shared_steps.result_if_needed(self.run.transition.subject, item.step, row.change)
        return None if result is None else AppliedChange(row, row.change, result)

    def _apply_together(self, row: Row, item: Step | Undo) -> AppliedChange:
        """Applies a change, and those of the next rows of its batch. Workloads start as a batch: one may only get ready when another one runs."""
        applied, batch = self.sender.apply(row, item), _batch_of(item)
        if not batch:
            return applied
        self._remember(item, applied)
        for later in self.run.journal.rows(row.transition)[row.n :]:
            other = stored_items.from_data(later.item)
            if is_postponed(later) or not isinstance(other, (Step, Undo)) or _batch_of(other) != batch:
                break
            if (
                later.done_at is None
                and later.n not in self._sent_ahead
                and (step_of(other).pod_start is PodStart.TOGETHER or not batch.startswith("starts:"))
            ):
                with log.bound(step=later.name, attempt=later.attempt):
                    self._sent_ahead[later.n] = self.sender.apply(later, other)
                self._remember(other, self._sent_ahead[later.n])
        return applied

    def _remember(self, item: Step | Undo, applied: AppliedChange) -> None:
        """Shows a change to the checks and steps that follow it."""
        if isinstance(item, Step):
            self.run.context.changes = {**self.run.context.changes, applied.row.name: applied.change}

    def _verify_batch(self, n: int, item: Step | Undo) -> CheckResult:
        """The result of a row. While it waits, a failure of a later row of its batch ends it too: that one must not stay unreported for hours."""
        self._end_waiting_if_slow(n, item)
        result = self._verify(n, item)
        if result.verdict != "not-yet" or not (isinstance(item, Step) and item.batch):
            return result
        for later in [applied.row for applied in self._sent_ahead.values() if applied.row.n != n and applied.kept is None]:
            other = self._verify(later.n, stored_items.step_from_data(later.item["step"]))
            if other.verdict == "block":
                return other.changed(message=f"{later.name}: {other.message}")
        return result

    def _verify(self, n: int, item: Step | Undo) -> CheckResult:
        """Checks a change once, and sends it again if the result asks for that. Work that was lost is reported, and is repeated only twice."""
        applied = self._sent_ahead[n]
        result = step_of(item).verify(applied.change, self.run.context)
        if not result.send_again or (result.verdict == "block" and self._repeats[n] >= REPEATS):
            return result
        if result.verdict == "block":
            self._repeats[n] += 1
            self.run.say(
                {"event": "note", "text": f"{self.run.transition.subject}: {applied.row.name}: {result.message.rstrip('.')}. This step starts again"}
            )
            result = result.changed(message="it starts again")
        self._sent_ahead[n] = self.sender.apply(applied.row, item)
        return result.changed(verdict="not-yet")

    def _end_waiting_if_slow(self, n: int, item: Step | Undo) -> None:
        """A start that outlasts the wait of connections goes on without the relays, because its own Pods can be among those who wait."""
        what, _, side = stored_items.effect_of(item).partition(":")
        limit = min(self.sender.outage.connection_wait, step_of(item).timeout / 2)
        if what == "starts" and limit and self.run.context.clock.monotonic() - self.run.context.once(_first_start, self.run.transition.key) >= limit:
            for later in (row for row in self.run.journal.rows(self.run.transition.id)[n:] if row.n not in self._sent_ahead):
                other = stored_items.from_data(later.item)
                if (
                    isinstance(other, (Step, Undo))
                    and step_of(other).pod_start is PodStart.ENDS_WAITING
                    and step_of(other).ref(self.run.context).system == side
                ):
                    self._sent_ahead[later.n] = self.sender.apply(later, other)


def _batch_of(item: Step | Undo) -> str:
    effect = stored_items.effect_of(item)
    return effect if effect.startswith("starts:") else item.batch if isinstance(item, Step) else ""
