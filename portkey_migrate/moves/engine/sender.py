"""Puts one change in place: it reads the object, asks `next_action.py`, records the attempt, and sends. `batches.py` calls it for each step or undo.

This is the crash guarantee. The journal has the change, its undo, the attempt and the version of the object on disk before the call leaves (`_send`).
After a crash, the next command therefore knows what may have happened. `make test-lab SUITE=crash` kills the tool at every commit and every send.
"""

from dataclasses import dataclass, replace
from datetime import timedelta
from functools import partial
from typing import NamedTuple

from portkey_migrate.core.cluster.names import MADE_BY_FIELD, MARK_FIELD
from portkey_migrate.core.errors import (
    Conflict,
    ExternalChange,
    NoReply,
    NotServed,
    NotVerified,
    SendRefused,
    TurnedAway,
    UnknownFields,
    Unreachable,
)
from portkey_migrate.core.items import Undo, step_of
from portkey_migrate.core.model import CLUSTERS, Change, Fields, Observation, Ref
from portkey_migrate.core.model.results import CheckResult, block, ok, unknown
from portkey_migrate.core.steps import OnRollback, Retry, Sharing, Step
from portkey_migrate.journal.rows import Row
from portkey_migrate.moves import registry
from portkey_migrate.moves.engine import late_requests
from portkey_migrate.moves.engine.late_requests import SERVER_TIMEOUT
from portkey_migrate.moves.engine.next_action import Action, LateRequest, Look, next_action
from portkey_migrate.moves.engine.outage_record import OutageRecord
from portkey_migrate.moves.rollback import undos
from portkey_migrate.moves.rollback.undos import result_if_deleted
from portkey_migrate.moves.run import Run
from portkey_migrate.moves.subjects.waiting import POLL_INTERVAL, RETRY_INTERVAL
from portkey_migrate.systems.local import log


class AppliedChange(NamedTuple):
    """A change that is in place. `kept`: why a rollback has not changed the object, if it has not."""

    row: Row
    change: Change
    kept: CheckResult | None = None


@dataclass
class Sender:
    """Sends the changes of one transition."""

    run: Run
    outage: OutageRecord
    _failure: str = ""  # why the latest change has to be sent again

    def apply(self, row: Row, item: Step | Undo) -> AppliedChange:
        """Reads the object and sends the change until it is in place. Each attempt is one commit and one call."""
        step, self._failure = step_of(item), ""
        if self.run.context.rolling_back and step.takes_back:
            late_requests.outwait_step(step.takes_back, row, self.run)
        unanswered = late_requests.undone_by(row, self.run.journal)
        deadline = self.run.context.clock.monotonic() + (step.send_timeout or step.timeout) + (SERVER_TIMEOUT if unanswered else 0.0)
        conflicts = int(row.reply == "conflict")  # attempts that are known to have changed nothing
        applied = None
        while applied is None:
            seen, change = self._read_and_decide(row, item, deadline)
            if (needless := self._if_needless(row, item, change, seen)) is not None:
                return needless
            match action := next_action(self._look(row, item, change, seen, unanswered, is_untouched=row.attempt == conflicts)):
                case Action.DONE:
                    kept = undos.kept_result(change, "it was replaced, and ours is gone") if change.replaced(seen) else None
                    applied = AppliedChange(row, change, kept)
                case Action.CHANGED_BY_OTHERS:
                    applied = self._changed_externally(row, item, change, seen)
                case Action.WAIT:
                    assert unanswered is not None  # noqa: S101 (only a late request leads here)
                    late_requests.outwait(unanswered, self.run)
                    unanswered = None
                case Action.SEND | Action.MARK:
                    self._raise_after_deadline(row, f"{change.ref} is not changed yet", deadline)
                    if (left := self._check_before_send(row, item, change)) is not None:
                        has_waited = row.in_doubt and late_requests.outwait(row, self.run)  # a DELETE without a reply may still land
                        applied = None if has_waited else AppliedChange(row, change, left)
                        continue
                    row = self._send(row, item, action, change, seen)
                    conflicts += row.reply == "conflict"
                    may_be_created_again = change.after is None and unanswered is not None
                    if row.reply == "ok" and action is Action.SEND and not step.retry.is_in_parts and not may_be_created_again:
                        applied = AppliedChange(row, change)  # in any other case, only the next read can tell
        return applied

    def _if_needless(self, row: Row, item: Step | Undo, change: Change, seen: Observation) -> AppliedChange | None:
        """A step whose object had the wanted values from the start, or a row of a rollback whose object is gone."""
        deleted = result_if_deleted(row, item, change, seen) if self.run.context.rolling_back else None
        was_in_place = not row.attempt and isinstance(item, Step) and change.is_noop
        return AppliedChange(row, change, deleted) if deleted is not None or was_in_place else None

    def _look(self, row: Row, item: Step | Undo, change: Change, seen: Observation, unanswered: Row | None, *, is_untouched: bool) -> Look:
        """`is_untouched`: no attempt of this row can have changed the object."""
        step, found, exists = step_of(item), change.compare(seen), seen.object is not None and not seen.deleting
        return Look(
            found,
            may_have_done_a_part=isinstance(item, Step) and item.retry is Retry.AFTER_ANY_FAILURE and row.reply.startswith(("refused", "no-reply")),
            may_replace=exists and step.sharing in (Sharing.WITH_CONTROLLERS, Sharing.WITH_APPS_AND_CONTROLLERS),
            late_request=late_requests.what_stops(unanswered, change, seen, self.run.context.now()) if unanswered else LateRequest.NONE,
            wants_mark=found == "after" and is_untouched and step.is_sent_if_in_place(change, self.run.context),
        )

    def _send(self, row: Row, item: Step | Undo, action: Action, change: Change, seen: Observation) -> Row:
        """Records an attempt, makes its one call, and records the reply. The undo is computed for the first attempt, and never again."""
        undo = item.rollback(change, self.run.context) if isinstance(item, Step) and not row.attempt else row.undo
        sending = change
        if action is Action.MARK:
            sending = replace(change, before=change.after, sent_only={MARK_FIELD: f"{self.run.transition.key}-{row.n}-{row.attempt}"})
        under = seen.uid if sending.call == "delete" else seen.version
        doubt_until = row.doubt_until
        was_in_doubt = row.in_doubt
        if row.in_doubt and row.change is not None and row.change.before is None and row.sent_at is not None:
            doubt_until = row.sent_at + timedelta(seconds=SERVER_TIMEOUT)
        self.run.before_change(sending.ref.system)
        self.outage.before_attempt(item)
        row = self.run.journal.attempt(row, change, undo, under, doubt_until)
        self.run.hooks.before_attempt_is_sent(row)
        if self.run.write_ahead is not None:
            self.run.write_ahead.before_attempt(self.run.transition, row, self.run.context)
        log.attempt(self.run.context.clock, row.attempt, call=sending.call, object=str(sending.ref))
        token = f"{row.transition}.{row.n}#{row.attempt}"
        try:
            uid = self.run.context.systems[sending.ref.system].send(sending, seen, token)
        except Conflict:
            if step_of(item).retry is Retry.IN_PARTS_WITH_PAUSES:
                self.run.context.clock.sleep(RETRY_INTERVAL)
            return self.run.journal.reply(row, "conflict")
        except (NoReply, Unreachable) as error:  # also if the system could not be read before or after the call
            return self._record_no_reply(row, step_of(item), sending, error, was_in_doubt=was_in_doubt)
        except SendRefused as error:
            self.run.journal.reply(row, f"refused {error.status}")
            raise _refused(row, step_of(item), error) from None
        if sending.call == "create" and uid:
            self.run.journal.record_uid(row.transition, row.n, sending.ref, uid)
        return self.run.journal.reply(row, "ok")

    def _record_no_reply(self, row: Row, step: Step, sent: Change, error: Exception, *, was_in_doubt: bool) -> Row:
        """A request that a cluster has turned away has had no effect. Any other system sends several requests for one attempt."""
        self._failure = f": {error}"
        if isinstance(error, TurnedAway) and sent.ref.system in CLUSTERS and not was_in_doubt:
            return self.run.journal.reply(row, "conflict")
        if step.commands(sent):
            self.run.context.clock.sleep(RETRY_INTERVAL)
        doubt_until = self.run.context.now() + timedelta(seconds=SERVER_TIMEOUT) if sent.call == "create" else None
        return self.run.journal.reply(row, "no-reply", doubt_until)

    def _changed_externally(self, row: Row, item: Step | Undo, change: Change, seen: Observation) -> AppliedChange:
        """An object that may stay is left in place. For any other the operator decides."""
        if isinstance(item, Step) and (users := self._other_users(item, change.ref)):
            return AppliedChange(row, change, ok(f"the move of {users[0]} has made this change meanwhile"))
        if isinstance(item, Undo) and (item.only_if or item.step.on_rollback in (OnRollback.UNDO_UNLESS_CHANGED, OnRollback.UNDO_UNLESS_DELETED)):
            return AppliedChange(row, change, undos.kept_result(change, "it was changed outside of `migrate`"))
        raise _external_change(row, change, seen)

    def _raise_after_deadline(self, row: Row, problem: str, deadline: float) -> None:
        if self.run.context.clock.monotonic() > deadline:
            why = f"{problem} after {row.attempt} attempts{self._failure}"
            raise NotVerified(f"{row.name}: {why}", step=row.name, result=block(why))

    def _read_and_decide(self, row: Row, item: Step | Undo, deadline: float) -> tuple[Observation, Change]:
        """A step reads other objects for its change. An outage at that moment must not undo the move."""
        while True:
            seen = self._read_object(row, step_of(item), deadline)
            try:
                return seen, self._change_to_send(row, item, seen)
            except Unreachable as error:
                if not error.is_outage or self.run.context.clock.monotonic() > deadline:
                    raise
                self.run.journal.flush()
                self.run.report_wait(row.name, error.what, 0.0, "an answer")
                self.run.context.clock.sleep(RETRY_INTERVAL)

    def _read_object(self, row: Row, step: Step, deadline: float) -> Observation:
        """Reads the row's object. Retries while the system cannot be read, or while an earlier object of that name is being deleted."""
        began, pause = self.run.context.clock.monotonic(), 0.0  # a single lost reply costs no downtime
        while True:
            is_over = self.run.context.clock.monotonic() > deadline
            try:
                self.run.context.refresh()
                attempted = row.attempt > 0 and not row.reply.startswith("resolved undone")
                seen = step.observe(row.change.ref if row.change else step.ref(self.run.context), self.run.context, attempted=attempted)
            except (Unreachable, NotServed) as error:  # a starting API server serves custom resources a moment later than its own
                if is_over:
                    raise NotVerified(f"{row.name}: {error.what}", step=row.name, result=unknown(error.what)) from error
                self.run.journal.flush()
                if pause:
                    self.run.report_wait(row.name, error.what, self.run.context.clock.monotonic() - began, "an answer")
                self.run.context.clock.sleep(pause)
                pause = RETRY_INTERVAL
                continue
            if not seen.deleting or row.change is not None or is_over:
                return seen
            self.run.context.clock.sleep(POLL_INTERVAL)

    def _change_to_send(self, row: Row, item: Step | Undo, seen: Observation) -> Change:
        """The recorded change. Without one it is made from this first observation."""
        if isinstance(item, Step):
            if row.change is not None and item.retry is Retry.RENEWED:
                return replace(row.change, sent_only=item.sent_only(self.run.context))
            if row.change is not None and row.change.after is not None and item.retry.is_in_parts:
                return replace(row.change, before=seen.fields(list(row.change.after)))  # a part is done, or others have changed the object
            return row.change or self._make_change(item, seen)
        assert row.change is not None  # noqa: S101 (the row of an undo is created with its change)
        if row.change.call == "delete":
            return item.step.delete_to_send(undos.delete_with_uid(self.run.journal, row, row.change, seen), seen)
        if (
            item.step.on_rollback in (OnRollback.UNDO_ANY_VALUE, OnRollback.UNDO_UNLESS_DELETED)
            and seen.object is not None
            and row.change.compare(seen) == "elsewhere"
        ):
            return replace(row.change, before=seen.fields(list(row.change.after or ())))
        undo = item.step.undo_to_send(row.change, seen, self.run.context)
        return self._expect_later_values(undo, item.over) if item.over is not None else undo

    def _make_change(self, step: Step, seen: Observation) -> Change:
        """Called once for each row. A second call would record our own new value as the original one."""
        change = step.first_change(seen, self.run.context)
        if change.call != "patch" or MADE_BY_FIELD not in (change.after or {}) or not self._other_users(step, change.ref):
            return change
        # The object keeps the key of the move that made it.
        after = {path: value for path, value in (change.after or {}).items() if path != MADE_BY_FIELD}
        return replace(change, before=seen.fields(list(after)), after=after)

    def _expect_later_values(self, change: Change, over: Step) -> Change:
        """Expects the value that the step `over` has written since."""
        wrote = self.run.context.changes.get(over.name)
        return replace(change, before=wrote.after) if wrote is not None else change

    def _check_before_send(self, row: Row, item: Step | Undo, change: Change) -> CheckResult | None:
        """Runs the checks that each attempt needs. Raises if a required one fails; a result says why the object is left in place."""
        if isinstance(item, Step) and (reason := item.reason_to_leave(self.run.context)):
            return ok(reason)
        self.run.context.changing = change.ref
        for id_ in (*item.required_checks, *(item.only_if if isinstance(item, Undo) else ())):
            check = registry.check_by_id(id_)
            result = self.run.wait_for(row, partial(check.run, self.run.context), check.timeout)
            if result.passes:
                continue
            if id_ in item.required_checks:
                self.run.say(
                    {
                        "event": "check",
                        "subject": self.run.transition.subject,
                        "name": id_,
                        "verdict": result.verdict,
                        "why": result.message,
                        "took": 0.0,
                    }
                )
                raise NotVerified(f"{row.name}: {id_}: {result.message}", step=row.name, result=result, check=id_)
            return undos.kept_result(change, result.message, result.fixes, undos.RefusedBy(id_))
        return None

    def _other_users(self, step: Step, ref: Ref) -> list[str]:
        """The other apps that have come to the same shared step."""
        if self.run.shared_steps is None or not step.sharing.is_with_apps:
            return []
        return self.run.shared_steps.other_users(self.run.transition.subject, ref, step.name)


def _refused(row: Row, step: Step, error: SendRefused) -> NotVerified:
    fix = error.fix if isinstance(error, UnknownFields) else step.fix_for(error)
    action = "Follow the fix before you try again." if fix else ""
    return NotVerified(f"{row.name}: {error}", step=row.name, result=block(str(error), fix, reason=error.reason, needs_action=action))


def _external_change(row: Row, change: Change, seen: Observation) -> ExternalChange:
    why = f"found {_short(seen, change)}, expected {_shown(change.before)} or {_shown(change.after)}"
    what = f"{row.name}: {change.ref} was changed outside of `migrate`"
    return ExternalChange(what, why=why, step=row.name)


def _short(seen: Observation, change: Change) -> str:
    return "nothing" if seen.object is None else _shown(seen.fields(list(change.after or change.before or {})))


def _shown(fields: Fields | None) -> str:
    """Containers are shown by their images, because their variables and arguments can hold passwords."""
    lists = (path for path in fields or {} if path.endswith((".containers", ".initContainers")))
    return str(fields and {**fields, **{path: [container.get("image") for container in fields[path] or []] for path in lists}})
