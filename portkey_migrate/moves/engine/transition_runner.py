"""Runs the recorded rows of one transition, from the first row that is not done. Forward, rollback and resume use the same loop.

The journal holds the change, its undo, the attempt and the expected version of the object before the call is sent. After a crash the next
command therefore knows what may have happened. `make test-lab SUITE=crash` kills the tool at every commit and at every send.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from portkey_migrate.core.cluster.names import MADE_BY_FIELD, MARK_FIELD, has_annotations
from portkey_migrate.core.errors import (
    Conflict,
    ExternalChange,
    Interrupted,
    NoReply,
    NotServed,
    NotVerified,
    OutcomeUnknown,
    SendRefused,
    Unreachable,
    Usage,
)
from portkey_migrate.core.items import Check, Confirm, Item, Question, Undo, step_of
from portkey_migrate.core.model import Change, Fields, Observation, Ref
from portkey_migrate.core.model.results import LEFTOVER, PROGRESS, SEND_AGAIN, CheckResult, block, ok, skip, unknown, warn
from portkey_migrate.core.model.tasks import OwnCommand
from portkey_migrate.core.steps import OnRollback, PodStart, Retry, Sharing, Step
from portkey_migrate.data.downtime import seconds_for_pods
from portkey_migrate.journal import outages
from portkey_migrate.moves import registry, stored_items
from portkey_migrate.moves.engine import questions
from portkey_migrate.moves.engine.hooks import EventHandler
from portkey_migrate.moves.engine.waiting import POLL_INTERVAL, RETRY_INTERVAL, repeat_until_final
from portkey_migrate.moves.rollback import undos
from portkey_migrate.moves.rollback.undos import result_if_deleted
from portkey_migrate.moves.rollback.without_talos import SilentTarget, ends_with_target, is_postponed
from portkey_migrate.systems.local import log

if TYPE_CHECKING:
    from portkey_migrate.core.cluster.context import Context
    from portkey_migrate.core.ports import OperatorPrompt
    from portkey_migrate.journal.rows import Row, Transition
    from portkey_migrate.journal.writer import Journal
    from portkey_migrate.moves.engine.hooks import Hooks, StoresCopies
    from portkey_migrate.moves.engine.shared_steps import SharedSteps


#: A request without reply may still land until the API server's own time-out (60 s, facts/kubernetes#requests-without-a-reply).
SERVER_TIMEOUT = 60.0
#: Seconds between two progress events of the same wait, which may poll twenty times a second.
REPORT_INTERVAL = 0.5
#: How often one command sends a change again whose work was lost.
REPEATS = 2


class AppliedChange(NamedTuple):
    """A change that is in place. `kept`: why a rollback has not changed the object, if it has not."""

    row: Row
    change: Change
    kept: CheckResult | None = None


@dataclass
class TransitionRunner:
    """Runs one transition."""

    transition: Transition
    context: Context
    journal: Journal
    operator: OperatorPrompt
    say: EventHandler
    hooks: Hooks
    target_has_ended: bool = False  # rows that need it count as done
    shared_steps: SharedSteps | None = None  # None: no other subject moves
    before_change: Callable[[str], None] = lambda _: None  # see `Subjects`
    write_ahead: StoresCopies | None = None

    def __post_init__(self) -> None:
        self._confirmed = False
        self._silent_target = SilentTarget(self.context, self.operator)
        self._failure = ""  # why the latest change has to be sent again
        self._sent_ahead: dict[int, AppliedChange] = {}  # by the number of their row: changes that are in place, and not verified yet
        self._repeats = Counter[int]()  # by the number of a row

    def run(self) -> None:
        """Returns when every row is done. Raises a `MigrateError` if a row cannot be completed."""
        rows = self._rows_to_run()
        last_sent = max((row.n for row in rows if row.attempt), default=-1)
        command = f"{'advance' if self.transition.direction == 'forward' else 'rollback'} {self.transition.subject}"
        questions.confirm_commands(_commands(rows), command, self.journal, self.operator, self.say)
        self._wait_for_unanswered_requests(rows)
        for row in rows:
            if is_postponed(row):
                if row.done_at is None:
                    self.journal.done(row, None, skip("postponed until Talos runs again"))
                continue
            item = stored_items.from_data(row.item)
            # Checks after the last send run again: their recorded result may be out of date.
            is_final = isinstance(item, (Step, Undo, Question)) or row.n < last_sent
            if row.done_at and is_final:
                if row.change is not None and isinstance(item, Step):
                    self.context.changes = {**self.context.changes, row.name: row.change}
                if row.result is not None:
                    self.context.results = {**self.context.results, item.check if isinstance(item, Check) else row.name: row.result}
                self._confirmed = self._confirmed or isinstance(item, Confirm)
                continue
            if self.hooks.stopping():
                self.journal.flush()
                raise Interrupted(f"stopped before {row.name}", safe="All completed steps are recorded.")
            try:
                with self._turn_at(row, item):
                    self._run_row(row, item)
            except OutcomeUnknown as error:
                known = self._ask_outcome(row, error)
                if known.done_at is None:
                    self._run_row(known, item)

    def _turn_at(self, row: Row, item: Item) -> AbstractContextManager[None]:
        if (
            self.shared_steps is None
            or not isinstance(item, (Step, Undo))
            or not (step_of(item).sharing.is_with_apps or step_of(item).sharing is Sharing.IN_TURNS)
        ):
            return nullcontext()
        return self.shared_steps.alone_with(row.change.ref if row.change else step_of(item).ref(self.context), self.context.clock)

    def _other_users(self, step: Step, ref: Ref) -> list[str]:
        """The other apps that have come to the same shared step."""
        return (
            self.shared_steps.other_users(self.transition.subject, ref, step.name)
            if self.shared_steps is not None and step.sharing.is_with_apps
            else []
        )

    def _left_to_others(self, row: Row, item: Step | Undo) -> AppliedChange | None:
        """An undo that is not sent, because another app still needs the change."""
        if self.shared_steps is None or not isinstance(item, Undo) or not item.step.sharing.is_with_apps or row.change is None:
            return None
        result = self.shared_steps.result_if_needed(self.transition.subject, item.step, row.change)
        return None if result is None else AppliedChange(row, row.change, result)

    def _rows_to_run(self) -> list[Row]:
        """Records the rows that have ended with the new cluster as done, and returns the others."""
        rows = []
        for row in self.journal.rows(self.transition.id):
            if not (self.target_has_ended and ends_with_target(row, self.context)):
                rows.append(row)
            elif row.done_at is None:
                self.journal.done(row, None, skip("the new cluster no longer exists"))
        return rows

    def _ask_outcome(self, row: Row, error: OutcomeUnknown) -> Row:
        """Asks the operator whether an attempt was successful, or may be repeated. Raises the error if the answer to both is no."""
        self.journal.flush()
        row = self.journal.row(row.transition, row.n)
        number = f"{row.transition}.{row.n}"
        error.hint = f"migrate resolve {number} --as done | migrate resolve {number} --as undone"
        if self.operator.answer(f"{error.what} ({error.why}). Was it successful?"):
            return self.journal.resolve(row.transition, row.n, "done", self.journal.who)
        if self.operator.answer("Run it again?"):
            return self.journal.resolve(row.transition, row.n, "undone", self.journal.who)
        raise error

    def _run_row(self, row: Row, item: Item) -> None:
        self.say({"event": "row", "subject": self.transition.subject, "item": item, "direction": self.transition.direction})  # for the screen
        with log.bound(step=row.name, attempt=row.attempt):
            self._complete_row(row, item)

    def _complete_row(self, row: Row, item: Item) -> None:
        began = self.context.clock.monotonic()
        change: Change | None = None
        if isinstance(item, Step) and self._is_on_missing_cluster(item):
            result = ok("the new cluster does not exist, so there is nothing to roll back")
        elif isinstance(item, Step) and self._silent_target.skips(item, partial(self._report_silence, row)):
            result = warn("left out, because the new cluster does not answer")
        elif isinstance(item, (Step, Undo)):
            applied = self._sent_ahead.pop(row.n, None) or self._left_to_others(row, item) or self._apply_together(row, item)
            step = step_of(item)
            for_pods = seconds_for_pods(self.context) if step.pod_start in (PodStart.AWAITED, PodStart.TOGETHER) else 0.0
            timeout = max(step.timeout if isinstance(item, Step) else step.send_timeout or step.timeout, for_pods)
            self._sent_ahead[row.n] = applied
            result = applied.kept or self._wait_for(row, partial(self._verify_batch, row.n, item), timeout)
            applied = self._sent_ahead.pop(row.n)
            row, change = applied.row, applied.change
            self.context.results = {**self.context.results, row.name: result}
            self._remember(item, applied)
            if isinstance(item, Step) and result.passes:
                self._conclude_creation(row, item)
        elif isinstance(item, Check):
            check = registry.check_by_id(item.check)
            # An app that has answered on Talos has started there, so a longer wait for its routes would only add downtime.
            has_answered = check.confirms == "serves:target" and self.context.inventory is not None and self.context.inventory.hosts
            may_be_starting = check.confirms.startswith(("answers:", "serves:")) and not has_answered
            for_pods = seconds_for_pods(self.context, are_ready=True) if may_be_starting else 0.0
            result = self._wait_for(row, lambda: check.run(self.context), max(item.timeout or check.timeout, for_pods))
            if not check.blocks and result.verdict in ("block", "unknown"):
                result = result.changed(verdict="warn")
            self.context.results = {**self.context.results, item.check: result}
        else:
            result = self._ask_operator(item)
            self._confirmed = self._confirmed or (isinstance(item, Confirm) and result.passes)
        took = self.context.clock.monotonic() - began
        self.say(
            {
                "event": "check" if change is None else "step",
                "subject": self.transition.subject,
                "name": row.name,
                "verdict": result.verdict,
                "why": result.message,
                "took": took,
                "attempt": min(row.attempt, 1)
                if isinstance(item, (Step, Undo)) and step_of(item).retry.is_in_parts
                else row.attempt,  # parts are no retries
                **({LEFTOVER: result.values[LEFTOVER]} if LEFTOVER in result.values else {}),
            }
        )
        if not result.passes:
            raise NotVerified(
                f"{row.name}: {result.message or result.verdict}",
                row=row,
                name=row.name,
                result=result,
                check=item.check if isinstance(item, Check) else "",
                declined=isinstance(item, (Confirm, Question)),
                log_excerpts=step_of(item).log_excerpts(change, self.context) if change is not None and isinstance(item, (Step, Undo)) else (),
            )
        self.journal.done(row, change, result)
        if self.write_ahead is not None and isinstance(item, Confirm):
            self.write_ahead.store(self.transition, self.context)
        if stored_items.effect_of(item).startswith("serves:"):
            self._record_outage_end()

    def _end_waiting_if_slow(self, n: int, item: Step | Undo) -> None:
        """A start that outlasts the wait of connections goes on without the relays, because its own Pods can be among those who wait."""
        now, (what, _, side) = self.context.clock.monotonic(), stored_items.effect_of(item).partition(":")
        limit = min(self._connection_wait, step_of(item).timeout / 2)
        if what == "starts" and limit and now - self.context.observations.setdefault(f"start of {self.transition.key}", now) >= limit:
            for later in (row for row in self.journal.rows(self.transition.id)[n:] if row.n not in self._sent_ahead):
                other = stored_items.from_data(later.item)
                if (
                    isinstance(other, (Step, Undo))
                    and step_of(other).pod_start is PodStart.ENDS_WAITING
                    and step_of(other).ref(self.context).system == side
                ):
                    self._sent_ahead[later.n] = self._apply(later, other)

    def _verify_batch(self, n: int, item: Step | Undo) -> CheckResult:
        """The result of a row. While it waits, a failure of a later row of its batch ends it too: that one must not stay unreported for hours."""
        self._end_waiting_if_slow(n, item)
        result = self._verify(n, item)
        if result.verdict != "not-yet" or not (isinstance(item, Step) and item.batch):
            return result
        for later in [applied.row for applied in self._sent_ahead.values() if applied.row.n != n]:
            other = self._verify(later.n, stored_items.step_from_data(later.item["step"]))
            if other.verdict == "block":
                return other.changed(message=f"{later.name}: {other.message}")
        return result

    def _verify(self, n: int, item: Step | Undo) -> CheckResult:
        """Checks a change once, and sends it again if the result asks for that. Work that was lost is reported, and is repeated only twice."""
        applied = self._sent_ahead[n]
        result = step_of(item).verify(applied.change, self.context)
        if not result.values.get(SEND_AGAIN) or (result.verdict == "block" and self._repeats[n] >= REPEATS):
            return result
        if result.verdict == "block":
            self._repeats[n] += 1
            self.say({"event": "note", "text": f"{self.transition.subject}: {applied.row.name}: {result.message.rstrip('.')}. Starting it again"})
        self._sent_ahead[n] = self._apply(applied.row, item)
        return result.changed(verdict="not-yet")

    def _is_on_missing_cluster(self, step: Step) -> bool:
        """A machine can be rolled back after it was installed and before the new cluster was created."""
        return self.context.rolling_back and not self.context.has_target and step.ref(self.context).system in ("target", "talos")

    def _report_silence(self, row: Row, result: CheckResult, passed: float) -> None:
        self.journal.flush()
        self._report_wait(row.name, result.message, passed, "the new cluster")

    # ---- whether users are served ----

    @property
    def _connection_wait(self) -> float:
        """The limit for connections that wait during the downtime. 0: they fail, or there is none."""
        plan, relays = self.context.plan, self.context.inventory.relays if self.context.inventory is not None else ()
        return plan.connection_wait if self.hooks.has_outage and any(relay.services for relay in relays) else 0.0

    def _record_outage_start(self, item: Step | Undo) -> None:
        """Records the start of an outage: the first attempt after the operator's confirmation, or the one that takes the app down in a rollback."""
        effect, forward = stored_items.effect_of(item), self.transition.direction == "forward"
        begins = effect in (("blocks-starts:source", "stops:source") if forward else ("routes:nobody", "stops:target")) or (
            forward and self._confirmed
        )
        if not self.hooks.has_outage or not begins:
            return
        if not outages.is_down([move for move in self.journal.transitions(self.transition.subject) if not outages.is_commit(move)]):
            self.journal.record_outage_start(self.transition.id, self.context.now())
            self.say({"event": "down", "subject": self.transition.subject, "name": item.name})

    def _record_outage_end(self) -> None:
        now, transitions = self.context.now(), self.journal.transitions(self.transition.subject)
        for transition in transitions:
            if transition.down_from and not transition.down_to:
                self.journal.record_outage_end(transition.id, now)
        if (since := outages.down_since(transitions)) is not None:
            self.say({"event": "up", "subject": self.transition.subject, "for": (now - since).total_seconds(), "wait": self._connection_wait})

    def _wait_for(self, row: Row, check_once: Callable[[], CheckResult], timeout: float) -> CheckResult:
        reported_at, reported_reason = -REPORT_INTERVAL, ""

        def wait(result: CheckResult, passed: float) -> None:
            nonlocal reported_at, reported_reason
            self.journal.flush()  # a wait may be long, so nothing stays uncommitted
            if passed - reported_at < REPORT_INTERVAL and reported_reason == result.waits_for:
                return
            reported_at, reported_reason = passed, result.waits_for
            self._report_wait(row.name, result.message, passed, result.waits_for, result.values.get(PROGRESS))

        left = self.hooks.seconds_until_rollback()
        if left is None or left >= timeout:
            return repeat_until_final(self.context, check_once, timeout, wait)
        result = repeat_until_final(self.context, check_once, max(left, 0.0), wait)
        if result.verdict != "not-yet":
            return result
        return result.changed(message=f"{result.message}: the outage budget is used up, except for the time that a rollback needs")

    def _report_wait(self, name: str, why: str, passed: float, waits_for: str, progress: float | None = None) -> None:
        event = {"event": "wait", "subject": self.transition.subject, "name": name, "why": why, "for": passed, "waits_for": waits_for}
        self.say(event if progress is None else {**event, PROGRESS: progress})

    def _ask_operator(self, item: Confirm | Question) -> CheckResult:
        self.journal.flush()
        if isinstance(item, Question):
            answer = self.operator.answer(item.question)
            if answer is None:
                raise Usage(f"there is no terminal to ask on: {item.question}", hint=f"migrate advance {self.transition.subject} (on a terminal)")
            return ok(f"answered {answer!r}", answer=answer, who=self.journal.who) if answer else block("the answer was no", who=self.journal.who)
        self.hooks.before_confirmation()
        question, plan = self.hooks.question(item.question), self.context.plan
        if not (self.operator.confirm_typed(question, plan.name) if item.typed else self.operator.confirm(question)):
            return block("the answer was no", who=self.journal.who)
        return ok("yes", who=self.journal.who)

    # ---- one change ----

    def _apply_together(self, row: Row, item: Step | Undo) -> AppliedChange:
        """Applies a change, and those of the next rows of its batch. Workloads start as a batch: one may only get ready when another one runs."""
        applied, batch = self._apply(row, item), _batch_of(item)
        if not batch:
            return applied
        self._remember(item, applied)
        for later in self.journal.rows(row.transition)[row.n :]:
            other = stored_items.from_data(later.item)
            if is_postponed(later) or not isinstance(other, (Step, Undo)) or _batch_of(other) != batch:
                break
            if (
                later.done_at is None
                and later.n not in self._sent_ahead
                and (step_of(other).pod_start is PodStart.TOGETHER or not batch.startswith("starts:"))
            ):
                with log.bound(step=later.name, attempt=later.attempt):
                    self._sent_ahead[later.n] = self._apply(later, other)
                self._remember(other, self._sent_ahead[later.n])
        return applied

    def _remember(self, item: Step | Undo, applied: AppliedChange) -> None:
        """Shows a change to the checks and steps that follow it."""
        if isinstance(item, Step):
            self.context.changes = {**self.context.changes, applied.row.name: applied.change}

    def _apply(self, row: Row, item: Step | Undo) -> AppliedChange:
        """Reads the object and sends the change until it is in place. Each attempt is one commit and one call."""
        step, self._failure = step_of(item), ""
        unanswered = self._request_without_reply(row)  # an earlier request without a reply, which may still succeed
        deadline = self.context.clock.monotonic() + (step.send_timeout or step.timeout) + (SERVER_TIMEOUT if unanswered else 0.0)
        refused = int(row.reply == "conflict")  # attempts that are known to have changed nothing
        while True:
            seen = self._read_object(row, step, deadline)
            change = self._change_to_send(row, item, seen)
            deleted = result_if_deleted(row, item, change, seen) if self.context.rolling_back else None
            if deleted is not None or (not row.attempt and isinstance(item, Step) and change.is_noop):
                return AppliedChange(row, change, deleted)
            sending, state = change, "before" if _must_repeat(row, item) else change.compare(seen)
            if state == "elsewhere" and not (
                step.sharing in (Sharing.WITH_CONTROLLERS, Sharing.WITH_APPS_AND_CONTROLLERS) and seen.object is not None and not seen.deleting
            ):
                return self._changed_externally(row, item, change, seen)
            if state == "after":
                if unanswered is not None and _no_version_stops_requests(change, seen) and self._wait_until_request_expires(unanswered):
                    unanswered = None
                    continue
                is_asked = row.attempt == refused and step.is_sent_if_in_place(change, self.context)
                sending = self._change_against(unanswered, row, change, seen, is_asked=is_asked)
                if sending is change:
                    kept = undos.kept_result(change, "it was replaced, and ours is gone") if change.replaced(seen) else None
                    return AppliedChange(row, change, kept)
            self._raise_after_deadline(row, f"{change.ref} is not changed yet", deadline)
            left = self._check_before_send(row, item, change)
            if left is not None:
                if row.in_doubt and self._wait_until_request_expires(row):
                    continue  # a DELETE without a reply may still land
                return AppliedChange(row, change, left)
            undo = step.rollback(change, self.context) if isinstance(item, Step) and not row.attempt else row.undo
            row = self._send(row, item, sending, change, undo, seen)
            if row.reply == "ok" and sending is change and not step.retry.is_in_parts and not (change.after is None and unanswered is not None):
                return AppliedChange(row, change)
            refused += row.reply == "conflict"
            # Read the object again, because the change may be incomplete, or an earlier request may still take effect.

    def _change_against(self, unanswered: Row | None, row: Row, change: Change, seen: Observation, *, is_asked: bool) -> Change:
        """The same change, or one that only adds an annotation: if an earlier request can still succeed, or if the step asks for it.

        This changes the version of the object, and the API server refuses a request with an old version.
        """
        if not is_asked and (unanswered is None or _no_version_stops_requests(change, seen) or seen.version != unanswered.sent_under):
            return change
        return replace(change, before=change.after, sent_only={MARK_FIELD: f"{self.transition.key}-{row.n}-{row.attempt}"})

    def _changed_externally(self, row: Row, item: Step | Undo, change: Change, seen: Observation) -> AppliedChange:
        """An object that may stay is left in place. For any other the operator decides."""
        if isinstance(item, Step) and (users := self._other_users(item, change.ref)):
            return AppliedChange(row, change, ok(f"the move of {users[0]} has made this change meanwhile"))
        if isinstance(item, Undo) and (item.only_if or item.step.on_rollback in (OnRollback.UNDO_UNLESS_CHANGED, OnRollback.UNDO_UNLESS_DELETED)):
            return AppliedChange(row, change, undos.kept_result(change, "it was changed outside of `migrate`"))
        raise _external_change(row, change, seen)

    def _raise_after_deadline(self, row: Row, problem: str, deadline: float) -> None:
        if self.context.clock.monotonic() > deadline:
            why = f"{problem} after {row.attempt} attempts{self._failure}"
            raise NotVerified(f"{row.name}: {why}", row=row, name=row.name, result=block(why), check="")

    def _read_object(self, row: Row, step: Step, deadline: float) -> Observation:
        """Reads the row's object. Retries while the system cannot be read, or while an earlier object of that name is being deleted."""
        began, pause = self.context.clock.monotonic(), 0.0  # a single lost reply costs no downtime
        while True:
            is_over = self.context.clock.monotonic() > deadline
            try:
                self.context.refresh()
                attempted = row.attempt > 0 and not row.reply.startswith("resolved undone")
                seen = step.observe(row.change.ref if row.change else step.ref(self.context), self.context, attempted=attempted)
            except (Unreachable, NotServed) as error:  # a starting API server serves custom resources a moment later than its own
                if is_over:
                    raise NotVerified(f"{row.name}: {error.what}", row=row, name=row.name, result=unknown(error.what), check="") from error
                self.journal.flush()
                if pause:
                    self._report_wait(row.name, error.what, self.context.clock.monotonic() - began, "an answer")
                self.context.clock.sleep(pause)
                pause = RETRY_INTERVAL
                continue
            if not seen.deleting or row.change is not None or is_over:
                return seen
            self.context.clock.sleep(POLL_INTERVAL)

    def _change_to_send(self, row: Row, item: Step | Undo, seen: Observation) -> Change:
        """The recorded change. Without one it is made from this first observation."""
        if isinstance(item, Step):
            if row.change is not None and item.retry is Retry.RENEWED:
                return replace(row.change, sent_only=item.sent_only(self.context))
            if row.change is not None and row.change.after is not None and item.retry.is_in_parts:
                return replace(row.change, before=seen.fields(list(row.change.after)))  # a part is done, or others have changed the object
            return row.change or self._make_change(item, seen)
        assert row.change is not None  # noqa: S101 (the row of an undo is created with its change)
        if row.change.call == "delete":
            return undos.delete_with_uid(self.journal, row, row.change, seen)
        if (
            item.step.on_rollback in (OnRollback.UNDO_ANY_VALUE, OnRollback.UNDO_UNLESS_DELETED)
            and seen.object is not None
            and row.change.compare(seen) == "elsewhere"
        ):
            return replace(row.change, before=seen.fields(list(row.change.after or ())))
        undo = item.step.undo_to_send(row.change, seen, self.context)
        return self._expect_later_values(undo, item.over) if item.over is not None else undo

    def _send(self, row: Row, item: Step | Undo, sending: Change, change: Change, undo: tuple[Change, ...], seen: Observation) -> Row:
        under = seen.uid if sending.call == "delete" else seen.version
        doubt_until = row.doubt_until
        if row.in_doubt and row.change is not None and row.change.before is None and row.sent_at is not None:
            doubt_until = row.sent_at + timedelta(seconds=SERVER_TIMEOUT)
        self.before_change(sending.ref.system)
        self._record_outage_start(item)
        row = self.journal.attempt(row, change, undo, under, doubt_until)
        self.hooks.before_attempt_is_sent(row)
        if self.write_ahead is not None:
            self.write_ahead.before_attempt(self.transition, row, self.context)
        log.attempt(self.context.clock, row.attempt, call=sending.call, object=str(sending.ref))
        token = f"{row.transition}.{row.n}#{row.attempt}"
        try:
            uid = self.context.systems[sending.ref.system].send(sending, seen, token)
        except Conflict:
            if step_of(item).retry is Retry.IN_PARTS_WITH_PAUSES:
                self.context.clock.sleep(RETRY_INTERVAL)
            return self.journal.reply(row, "conflict")
        except (NoReply, Unreachable) as error:  # also if the system could not be read before or after the call
            self._failure = f": {error}"
            if step_of(item).commands(change):
                self.context.clock.sleep(RETRY_INTERVAL)
            doubt_until = self.context.now() + timedelta(seconds=SERVER_TIMEOUT) if sending.call == "create" else None
            return self.journal.reply(row, "no-reply", doubt_until)
        except SendRefused as error:
            self.journal.reply(row, f"refused {error.status}")
            raise NotVerified(f"{row.name}: {error}", row=row, name=row.name, result=block(str(error)), check="") from None
        if sending.call == "create" and uid:
            self.journal.record_uid(row.transition, row.n, sending.ref, uid)
        return self.journal.reply(row, "ok")

    def _make_change(self, step: Step, seen: Observation) -> Change:
        """Called once for each row. A second call would record our own new value as the original one."""
        change = step.first_change(seen, self.context)
        if change.call != "patch" or MADE_BY_FIELD not in (change.after or {}) or not self._other_users(step, change.ref):
            return change
        after = {
            path: value for path, value in (change.after or {}).items() if path != MADE_BY_FIELD
        }  # the object keeps the key of the move that made it
        return replace(change, before=seen.fields(list(after)), after=after)

    def _expect_later_values(self, change: Change, over: Step) -> Change:
        """Expects the value that the step `over` has written since."""
        wrote = self.context.changes.get(over.name)
        return replace(change, before=wrote.after) if wrote is not None else change

    def _check_before_send(self, row: Row, item: Step | Undo, change: Change) -> CheckResult | None:
        """Runs the checks that each attempt needs. Raises if a required one fails; a result says why the object is left in place."""
        if isinstance(item, Step) and (reason := item.reason_to_leave(self.context)):
            return ok(reason)
        self.context.changing = change.ref
        for id_ in (*item.required_checks, *(item.only_if if isinstance(item, Undo) else ())):
            check = registry.check_by_id(id_)
            result = self._wait_for(row, partial(check.run, self.context), check.timeout)
            if result.passes:
                continue
            if id_ in item.required_checks:
                self.say(
                    {"event": "check", "subject": self.transition.subject, "name": id_, "verdict": result.verdict, "why": result.message, "took": 0.0}
                )
                raise NotVerified(f"{row.name}: {id_}: {result.message}", row=row, name=row.name, result=result, check=id_)
            return undos.kept_result(change, result.message, result.fix, check=id_)
        return None

    # ---- a create request without a reply may land after a read did not find the object ----

    def _conclude_creation(self, row: Row, step: Step) -> None:
        undos.record_created_uids(self.journal, row, self.context)
        if step.retry is Retry.AND_OUTWAIT and row.doubt_until is not None:
            self._wait_until_request_expires(row)

    def _request_without_reply(self, row: Row) -> Row | None:
        if row.undoes is None or row.change is None:
            return None
        forward = self.journal.row(*row.undoes)
        same = forward.change is not None and forward.change.ref == row.change.ref
        is_helper = isinstance(item := stored_items.from_data(row.item), Undo) and item.step.on_rollback is OnRollback.REMOVE_HELPER
        return forward if forward.in_doubt and (same or is_helper) else None

    def _wait_for_unanswered_requests(self, rows: Sequence[Row]) -> None:
        """A namespace is deleted only if it is empty, so no object of ours may still be created in it."""
        if any(isinstance(item, Undo) and item.only_if for item in (stored_items.from_data(row.item) for row in rows)):
            for row in rows:
                if not row.done_at and (unanswered := self._request_without_reply(row)) is not None:
                    self._wait_until_request_expires(unanswered)

    def _wait_until_request_expires(self, unanswered: Row) -> bool:
        """Waits until a create request without a reply can no longer land. False: no wait was needed."""
        ends = _expires_at(unanswered)
        left = (ends - self.context.now()).total_seconds()
        if left <= 0:
            return False
        self.journal.flush()
        self._report_wait(unanswered.name, "a request without a reply may still land", 0.0, "the server's time-out")
        self.context.clock.sleep(left)
        return True


def _batch_of(item: Step | Undo) -> str:
    effect = stored_items.effect_of(item)
    return effect if effect.startswith("starts:") else item.batch if isinstance(item, Step) else ""


def _must_repeat(row: Row, item: Step | Undo) -> bool:
    """Whether the last attempt is known to have failed, and nothing can show how far it came."""
    return isinstance(item, Step) and item.retry is Retry.AFTER_ANY_FAILURE and row.reply.startswith(("refused", "no-reply"))


def _no_version_stops_requests(change: Change, seen: Observation) -> bool:
    """If the object is gone, was replaced or is not in Kubernetes, no version conflict can stop an earlier request."""
    return seen.object is None or change.replaced(seen) or not has_annotations(change.ref)


def _commands(rows: Sequence[Row]) -> list[OwnCommand]:
    """The commands from the plan that the open rows run."""
    acting = ((row, stored_items.from_data(row.item)) for row in rows if row.done_at is None)
    return [command for row, item in acting if isinstance(item, (Step, Undo)) for command in step_of(item).commands(row.change)]


def _expires_at(unanswered: Row) -> datetime:
    if unanswered.doubt_until is not None:
        return unanswered.doubt_until
    assert unanswered.sent_at is not None  # noqa: S101 (an attempt is recorded with its time)
    return unanswered.sent_at + timedelta(seconds=SERVER_TIMEOUT)


def _external_change(row: Row, change: Change, seen: Observation) -> ExternalChange:
    why = f"found {_short(seen, change)}, expected {_shown(change.before)} or {_shown(change.after)}"
    what = f"{row.name}: {change.ref} was changed outside of `migrate`"
    return ExternalChange(what, why=why, row=row, name=row.name, change=change, seen=seen)


def _short(seen: Observation, change: Change) -> str:
    return "nothing" if seen.object is None else _shown(seen.fields(list(change.after or change.before or {})))


def _shown(fields: Fields | None) -> str:
    """Containers are shown by their images, because their variables and arguments can hold passwords."""
    lists = (path for path in fields or {} if path.endswith((".containers", ".initContainers")))
    return str(fields and {**fields, **{path: [container.get("image") for container in fields[path] or []] for path in lists}})
