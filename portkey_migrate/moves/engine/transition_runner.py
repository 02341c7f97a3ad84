"""Runs the recorded rows of one transition, from the first that is not done. `Execution.run` calls it for a move, a rollback and a resume alike.

A row is an item of the recipe as the journal has it: a step, an undo, a check or a question. Steps and undos go on to `batches.py` and `sender.py`.
"""

from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from functools import partial

from portkey_migrate.core import events
from portkey_migrate.core.errors import (
    Interrupted,
    NotVerified,
    OutcomeUnknown,
    Usage,
)
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.items import Check, Confirm, Item, Question, Undo, step_of
from portkey_migrate.core.model import Change
from portkey_migrate.core.model.results import CheckResult, Details, block, ok, skip, warn
from portkey_migrate.core.model.tasks import OwnCommand
from portkey_migrate.core.steps import Retry, Sharing, Step
from portkey_migrate.data.downtime import seconds_for_pods
from portkey_migrate.journal.rows import Row
from portkey_migrate.moves import registry
from portkey_migrate.moves.engine import late_requests
from portkey_migrate.moves.engine.batches import Batches
from portkey_migrate.moves.engine.outage_record import OutageRecord
from portkey_migrate.moves.engine.sender import Sender
from portkey_migrate.moves.questions import questions
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.rollback import undos
from portkey_migrate.moves.rollback.without_talos import SilentTarget, ends_with_target, is_postponed
from portkey_migrate.moves.run import Run
from portkey_migrate.systems.local import log


@dataclass(frozen=True)
class _Reply(Details):
    who: str
    answer: str | None = None


class TransitionRunner:
    """Runs one transition."""

    def __init__(self, run: Run, *, target_has_ended: bool = False) -> None:
        """`target_has_ended`: rows that need the new cluster count as done."""
        self.run, self.target_has_ended = run, target_has_ended
        self._outage = OutageRecord(run)
        self._batches = Batches(run, Sender(run, self._outage))
        self._silent_target = SilentTarget(run.context, run.operator)

    def run_rows(self) -> None:
        """Returns when every row is done. Raises a `MigrateError` if a row cannot be completed."""
        rows = self._rows_to_run()
        last_sent = max((row.n for row in rows if row.attempt), default=-1)
        command = f"{'advance' if self.run.transition.direction == 'forward' else 'rollback'} {arguments(self.run.transition.subject)}"
        questions.confirm_commands(_commands(rows), command, self.run.journal, self.run.operator, self.run.say)
        self._wait_for_unanswered_requests(rows)
        for row in rows:
            if is_postponed(row):
                if row.done_at is None:
                    self.run.journal.done(row, None, skip("postponed until Talos runs again"))
                continue
            item = stored_items.from_data(row.item)
            # Checks after the last send run again: their recorded result may be out of date.
            is_final = isinstance(item, (Step, Undo, Question)) or row.n < last_sent
            if row.done_at and is_final:
                if row.change is not None and isinstance(item, Step):
                    self.run.context.changes = {**self.run.context.changes, row.name: row.change}
                if row.result is not None:
                    self.run.context.results = {**self.run.context.results, item.check if isinstance(item, Check) else row.name: row.result}
                self._outage.is_confirmed |= isinstance(item, Confirm)
                self._outage.is_confirmed &= not stored_items.effect_of(item).startswith("serves:")
                continue
            if self.run.hooks.stopping():
                self.run.journal.flush()
                raise Interrupted(f"stopped before {row.name}", safe="All completed steps are recorded.")
            try:
                with self._turn_at(row, item):
                    self._run_row(row, item)
            except OutcomeUnknown as error:
                known = self._ask_outcome(row, error)
                if known.done_at is None:
                    self._run_row(known, item)

    def _run_row(self, row: Row, item: Item) -> None:
        if self.run.write_ahead is not None:
            self.run.write_ahead.before_row(self.run.transition, item, self.run.context)
        self.run.say(
            {"event": "row", "subject": self.run.transition.subject, "item": item, "direction": self.run.transition.direction}
        )  # for the screen
        with log.bound(step=row.name, attempt=row.attempt):
            self._complete_row(row, item)

    def _complete_row(self, row: Row, item: Item) -> None:
        began = self.run.context.clock.monotonic()
        change: Change | None = None
        if isinstance(item, Step) and self._is_on_missing_cluster(item):
            result = ok("the new cluster does not exist, so there is nothing to roll back")
        elif isinstance(item, Step) and self._silent_target.skips(item, partial(self._report_silence, row)):
            result = warn("left out, because the new cluster does not answer")
        elif isinstance(item, (Step, Undo)):
            row, change, result = self._run_step(row, item)
        elif isinstance(item, Check):
            result = self._run_check(row, item)
        else:
            result = self._ask_operator(item)
            self.run.context.migration.read_again()  # the answer can have come much later
            self._outage.is_confirmed |= isinstance(item, Confirm) and result.passes
        self._report(row, item, change, result, self.run.context.clock.monotonic() - began)
        if not result.passes:
            raise NotVerified(
                f"{row.name}: {result.message or result.verdict}",
                step=row.name,
                result=result,
                check=item.check if isinstance(item, Check) else "",
                effect=stored_items.effect_of(item),
                declined=isinstance(item, (Confirm, Question)),
                log_excerpts=step_of(item).log_excerpts(change, self.run.context) if change is not None and isinstance(item, (Step, Undo)) else (),
            )
        self.run.journal.done(row, change, result)
        if self.run.write_ahead is not None and isinstance(item, Confirm):
            self.run.write_ahead.store(self.run.transition, self.run.context)
        if stored_items.effect_of(item).startswith("serves:"):
            self._outage.end()

    def _run_step(self, row: Row, item: Step | Undo) -> tuple[Row, Change, CheckResult]:
        (row, change, _), result = self._batches.complete(row, item)
        self.run.context.results = {**self.run.context.results, row.name: result}
        if isinstance(item, Step) and result.passes:
            undos.record_created_uids(self.run.journal, row, self.run.context)
            if item.retry is Retry.AND_OUTWAIT and row.doubt_until is not None:
                late_requests.outwait(row, self.run)
        return row, change, result

    def _run_check(self, row: Row, item: Check) -> CheckResult:
        check = registry.check_of(item)
        # An app that has answered on Talos has started there, so a longer wait for its routes would only add downtime.
        has_answered = check.confirms == "serves:target" and self.run.context.inventory is not None and self.run.context.inventory.hosts
        may_be_starting = check.confirms.startswith(("answers:", "serves:")) and not has_answered
        for_pods = seconds_for_pods(self.run.context, are_ready=True) if may_be_starting else 0.0
        result = self.run.wait_for(row, lambda: check.run(self.run.context), max(item.timeout or check.timeout, for_pods))
        result = check.weigh(result)
        self.run.context.results = {**self.run.context.results, item.check: result}
        return result

    def _ask_operator(self, item: Confirm | Question) -> CheckResult:
        self.run.journal.flush()
        if isinstance(item, Question):
            answer = self.run.operator.answer(item.question)
            if answer is None:
                raise Usage(
                    f"there is no terminal to ask on: {item.question}",
                    hint=Hint(f"migrate advance {arguments(self.run.transition.subject)}", "on a terminal"),
                )
            return (
                ok(f"answered {answer!r}", details=_Reply(self.run.journal.who, answer))
                if answer
                else block("the answer was no", details=_Reply(self.run.journal.who))
            )
        self.run.hooks.before_confirmation()
        question, plan = self.run.hooks.question(item.question), self.run.context.plan
        if not (self.run.operator.confirm_typed(question, plan.name) if item.typed else self.run.operator.confirm(question)):
            return block("the answer was no", details=_Reply(self.run.journal.who))
        return ok("yes", details=_Reply(self.run.journal.who))

    def _report(self, row: Row, item: Item, change: Change | None, result: CheckResult, took: float) -> None:
        is_in_parts = isinstance(item, (Step, Undo)) and step_of(item).retry.is_in_parts  # parts are no retries
        event: events.Result = {
            "event": "check" if change is None else "step",
            "subject": self.run.transition.subject,
            "name": row.name,
            "verdict": result.verdict,
            "why": result.message,
            "took": took,
            "attempt": min(row.attempt, 1) if is_in_parts else row.attempt,
        }
        self.run.say({**event, "kept": result.leftover} if result.leftover else event)

    def _turn_at(self, row: Row, item: Item) -> AbstractContextManager[None]:
        if self.run.shared_steps is None or not isinstance(item, (Step, Undo)) or step_of(item).sharing in (Sharing.NONE, Sharing.WITH_CONTROLLERS):
            return nullcontext()
        return self.run.shared_steps.alone_with(row.change.ref if row.change else step_of(item).ref(self.run.context), self.run.context.clock)

    def _rows_to_run(self) -> list[Row]:
        """Records the rows that have ended with the new cluster as done, and returns the others."""
        rows = []
        for row in self.run.journal.rows(self.run.transition.id):
            if not (self.target_has_ended and ends_with_target(row, self.run.context)):
                rows.append(row)
            elif row.done_at is None:
                self.run.journal.done(row, None, skip("the new cluster no longer exists"))
        return rows

    def _ask_outcome(self, row: Row, error: OutcomeUnknown) -> Row:
        """Asks the operator whether an attempt was successful, or may be repeated. Raises the error if the answer to both is no."""
        self.run.journal.flush()
        row = self.run.journal.row(row.transition, row.n)
        number = f"{row.transition}.{row.n}"
        error.hint = (f"migrate resolve {number} --as done", f"migrate resolve {number} --as undone")
        if self.run.operator.answer(f"{error.what} ({error.why}). Was it successful?"):
            return self.run.journal.resolve(row.transition, row.n, "done", self.run.journal.who)
        if self.run.operator.answer("Run it again?"):
            return self.run.journal.resolve(row.transition, row.n, "undone", self.run.journal.who)
        raise error

    def _is_on_missing_cluster(self, step: Step) -> bool:
        """A machine can be rolled back after it was installed and before the new cluster was created."""
        return self.run.context.rolling_back and not self.run.context.has_target and step.ref(self.run.context).system in ("target", "talos")

    def _report_silence(self, row: Row, result: CheckResult, passed: float) -> None:
        self.run.journal.flush()
        self.run.report_wait(row.name, result.message, passed, "the new cluster")

    def _wait_for_unanswered_requests(self, rows: Sequence[Row]) -> None:
        """A namespace is deleted only if it is empty, so no object of ours may still be created in it."""
        if any(isinstance(item, Undo) and item.only_if for item in (stored_items.from_data(row.item) for row in rows)):
            for row in rows:
                if not row.done_at and (unanswered := late_requests.undone_by(row, self.run.journal)) is not None:
                    late_requests.outwait(unanswered, self.run)


def _commands(rows: Sequence[Row]) -> list[OwnCommand]:
    """The commands from the plan that the open rows run."""
    acting = ((row, stored_items.from_data(row.item)) for row in rows if row.done_at is None)
    return [command for row, item in acting if isinstance(item, (Step, Undo)) for command in step_of(item).commands(row.change)]
