"""Moves one subject: forward to a gate, or back. A repeated command continues where an interrupted one stopped.

This module alone decides whether a failed transition is rolled back automatically, is parked for the operator, or is refused.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field, replace
from datetime import timedelta
from typing import Any, NoReturn

from portkey_migrate import items, kinds, state_machines
from portkey_migrate.engine import ownership, rollback_runbook
from portkey_migrate.engine.copies_back import copy_back
from portkey_migrate.engine.deleted_machines import data_lost_with_vm
from portkey_migrate.engine.ended_target import target_has_ended
from portkey_migrate.engine.entry_checks import EntryChecks
from portkey_migrate.engine.hooks import MoveHooks
from portkey_migrate.engine.outage_events import OutageEvents, resumed_event
from portkey_migrate.engine.postponed_rows import COMPLETES, needs_talos, rows_to_complete
from portkey_migrate.engine.preconditions import Preconditions
from portkey_migrate.engine.reopened_phases import reopen
from portkey_migrate.engine.rollback_recipes import row_names
from portkey_migrate.engine.rollback_rows import is_switchover, rollback_rows, states_to_roll_back_to, staying_steps
from portkey_migrate.engine.skipped_undos import refuse_skipped_undos
from portkey_migrate.engine.subjects import Subjects
from portkey_migrate.engine.transition_runner import EventHandler, TransitionRunner
from portkey_migrate.engine.waiting import check_until
from portkey_migrate.engine.waivers import TALOS_IS_OFF, WITHOUT_COPY, RollbackNeeds, Waiver, before_talos_returns
from portkey_migrate.errors import (
    SAFE_UNCHANGED,
    Blocked,
    ExternalChange,
    Interrupted,
    MigrateError,
    NeedsOperator,
    NotVerified,
    OutcomeUnknown,
    Refused,
    RolledBack,
    Unreachable,
    Usage,
)  # fmt: skip
from portkey_migrate.journal.leftovers import leftovers
from portkey_migrate.journal.rows import NewRow, Row, Subject, Transition
from portkey_migrate.recipes import Method
from portkey_migrate.systems.context import Context


@dataclass(frozen=True)
class Outcome:
    """The result of one command on one subject."""

    subject: str
    state: str
    exit: int = 0
    lines: tuple[str, ...] = ()
    error: MigrateError | None = None
    next: str = ""  # what comes next, and its command


@dataclass
class Transitions:
    """Advances and rolls back single subjects."""

    subjects: Subjects
    preconditions: Preconditions
    say: EventHandler
    waiver: Waiver = field(default_factory=Waiver)
    stopping: bool = False  # the operator has pressed Ctrl-C
    _over_limit: dict[str, bool] = field(default_factory=dict)  # see MoveHooks.over_limit_at_start
    _warnings: dict[str, tuple[str, ...]] = field(default_factory=dict)  # by subject: warnings of the entry checks of its current move

    @classmethod
    def of(cls, subjects: Subjects, say: EventHandler, *, rehearsal: bool = False) -> Transitions:
        return cls(subjects, Preconditions(subjects, say, rehearsal), say)

    # ---- commands ----

    def advance(self, id_: str, to: str | None = None, *, limit: str | None = None) -> Outcome:
        """Moves to the state `to`, through gates. Without `to` it stops at the next gate, or at `limit` if that comes first."""
        with self.preconditions.moving(id_), self._progress_in_errors(id_):
            return self._advance(id_, to, limit)

    def _advance(self, id_: str, to: str | None, limit: str | None) -> Outcome:
        subject = self.subjects.find(id_)
        life = self.subjects.lifecycle(subject)
        self.preconditions.report_changed_method(subject)
        self.preconditions.refuse_invalid_goal(subject, to)
        open_ = self.subjects.journal.open_transition(id_)
        if open_ is not None and open_.direction == "back":
            self._run_rollback(open_)
            return self._rolled_back(id_, open_)
        if undone := self._undone_by_operator(subject):
            return self._roll_back_undone(subject, undone)
        if open_ is not None:
            self.preconditions.refuse_while_others_unfinished(subject)
            self._resume(open_)
            subject = self.subjects.find(id_)
            if to is None and (subject.state in life.gates or subject.state == limit):
                return self._at_gate(subject)
        if self.subjects.has_expired(subject):
            return self._do_again(subject)
        goal = to or life.next_gate(subject.state, limit)
        if goal is None or life.reached(subject.state, goal) or (to is None and self.subjects.soaks(subject)):
            return self._at_gate(subject, "nothing to do before that" if self.subjects.soaks(subject) else "nothing to do")
        self.preconditions.refuse_while_others_unfinished(subject, goal)
        while subject.state != goal:
            self._forward(subject, life.next(subject.state), goal)
            subject = self.subjects.find(id_)
        return self._at_gate(subject)

    def _do_again(self, subject: Subject) -> Outcome:
        """Does a finished task again, because its result is too old or incomplete."""
        self.preconditions.refuse_while_others_unfinished(subject, subject.state)
        self._forward(subject, subject.state, subject.state)
        return self._at_gate(self.subjects.find(subject.id))

    def rollback(self, id_: str, to: str | None = None, *, among_others: bool = False) -> Outcome:
        """Rolls back to where the subject was prepared, or to the state `to`.

        `among_others`: the statement that machines are off was made for many apps, so one whose nodes are ready gets its normal rollback.
        """
        with self.preconditions.moving(id_), self._progress_in_errors(id_):
            return self._rollback(id_, to, among_others=among_others)

    def _rollback(self, id_: str, to: str | None, *, among_others: bool) -> Outcome:
        subject = self.subjects.find(id_)
        life = self.subjects.lifecycle(subject)
        targets, stays = dict.fromkeys((life.rollback_state, life.first)), ""
        open_, left = self._rollback_to_continue(subject, among_others=among_others) if to is None or to in targets else None, list[str]()
        if open_ is not None and open_.direction == "back":
            self._run_rollback(open_)
            left, subject, open_ = self._what_stays(open_), self.subjects.find(id_), None
            if to is None or subject.state == to or rows_to_complete(self.subjects.journal, id_):
                return Outcome(id_, subject.state, lines=(f"{id_} is {subject.state}", *left))
        if subject.state in life.one_way:
            raise Refused(f"{id_} is {subject.state} and cannot be rolled back", hint=f"migrate history {id_}")
        if to is not None and to not in targets:
            raise Usage(f"{id_} can be rolled back to {' or '.join(targets)}, not to {to}", hint=f"migrate rollback {id_}")
        to_states, method = states_to_roll_back_to(life, subject, open_, to), self.subjects.method(subject)
        if to_states and rows_to_complete(self.subjects.journal, id_):
            raise Refused(
                f"{id_} was rolled back while Talos was off, and that is not complete there",
                why=f"It can return to {to_states[-1]} when Talos answers, or when all machines of Talos are rolled back",
                hint=f"migrate rollback {id_} --to {to_states[-1]} (without {TALOS_IS_OFF})",
            )
        self.refuse_skipped_undos(subject, to_states)
        for to_state in to_states:
            if life.prepared and (needs := self._needs(subject)) and not needs.has_nothing_on_talos(to_state):
                needs.refuse_unmet(self._rollback_rows(subject, to_state)[0])
                needs.confirm_deletion(to_state)
            self.preconditions.confirm_rollback(subject, method, to_state)
            back = self._begin_rollback(subject, to_state, by_itself=False, why="requested by the operator")
            self._run_rollback(back)
            rows = self.subjects.journal.rows(back.id)
            stays = "" if rows else method.words.get("stays", "")
            left, subject = [*left, *leftovers(rows)], self.subjects.find(id_)
        further = f"To remove what was prepared: migrate rollback {id_} --to {life.first}" if subject.state == life.prepared else ""
        return Outcome(id_, subject.state, lines=(f"{id_} is {subject.state}{f'; {stays}' if stays else ''}", *left), next=further)

    def refuse_skipped_undos(self, subject: Subject, to_states: Sequence[str]) -> None:
        """Checks all parts of a rollback before the first one begins. Each part undoes what the parts before it have left."""
        earlier: set[int] = set()
        for to_state in to_states:
            rows = [(transition, row) for transition, row in self._rows_to_undo(subject, to_state) if transition.id not in earlier]
            refuse_skipped_undos(self.subjects, subject, to_state, rows)
            earlier.update(transition.id for transition, _ in rows)

    def _rollback_to_continue(self, subject: Subject, *, among_others: bool) -> Transition | None:
        """The open transition. With a waiver, a new rollback replaces it. Without either, one is begun for what was postponed."""
        journal, life = self.subjects.journal, self.subjects.lifecycle(subject)
        open_ = journal.open_transition(subject.id)
        rolls_back = open_ is not None and open_.direction == "back"
        goals = [open_.reaches] if open_ is not None and rolls_back else states_to_roll_back_to(life, subject, open_, None)
        to_complete = rows_to_complete(journal, subject.id)
        waives = bool(self.waiver.option) and [*goals] == [life.rollback_state] and not (open_ is not None and open_.why == COMPLETES)
        needs = self._needs(subject) if (waives or to_complete) and subject.state not in life.one_way else None
        if needs is None:
            return open_
        if to_complete:
            if not target_has_ended(needs.context):
                if self.waiver.talos_is_off:
                    return None
                needs.refuse_unmet(to_complete)
            return self._record_rollback(subject, subject.state, to_complete, None, by_itself=False, why=COMPLETES)
        if needs.has_nothing_on_talos(life.rollback_state) or (among_others and needs.has_ready_nodes()):
            return open_
        self.refuse_skipped_undos(subject, goals)
        rows, first = self._rollback_rows(subject, life.rollback_state)
        ahead = [row for row in journal.rows(open_.id) if row.done_at is None] if open_ is not None and rolls_back else rows
        # A statement that was made while the API server answered has postponed only the rows that need the machine.
        can_widen = self.waiver.talos_is_off and "target" not in needs.context.identity
        is_repeated = open_ is not None and open_.why == self.waiver.reason and not can_widen
        if is_repeated or not any(self.waiver.applies_to(row, needs.context) for row in ahead):
            return open_
        return self._record_rollback(subject, life.rollback_state, needs.waive(self.waiver, rows), first, by_itself=False, why=self.waiver.reason)

    def _needs(self, subject: Subject) -> RollbackNeeds | None:
        """None for a machine, whose rollback does not depend on the cluster that it leaves."""
        if kinds.by_name(subject.kind).changes_machines:
            return None
        latest = next(reversed(self.subjects.journal.transitions(subject.id)), None)
        return RollbackNeeds(self.preconditions, subject, self.subjects.context(subject, latest))

    def _what_stays(self, back: Transition) -> list[str]:
        """What the operator has to know after a rollback."""
        rows, subject = self.subjects.journal.rows(back.id), self.subjects.find(back.subject)
        return [*leftovers(rows), *before_talos_returns(subject, rows, back.guarantee.get("data", ""))]

    @contextmanager
    def _progress_in_errors(self, id_: str) -> Iterator[None]:
        """A refusal after the first transition of a command must not say that nothing was changed."""
        before = self.subjects.find(id_).state
        try:
            yield
        except MigrateError as error:
            state = self.subjects.find(id_).state
            if state != before and error.safe == SAFE_UNCHANGED:
                error.safe = f"{id_} was moved from {before} to {state}."
            raise

    # ---- forward ----

    def _forward(self, subject: Subject, to_state: str | None, goal: str) -> None:
        """Runs the transition to `to_state`. Raises an error if it fails, after an automatic rollback if that is needed."""
        if to_state is None:
            raise Usage(f"{subject.id} is {subject.state}, and no state follows", hint="migrate status")
        self.preconditions.refuse_needs_and_soak(subject)
        method, context = self.subjects.method(subject), self.subjects.context(subject)
        inventory = context.subject_inventory
        recipe, life = method.forward(self.subjects.entry(subject), inventory), self.subjects.full_lifecycle(subject)
        states, way_back = list(recipe), self.subjects.next_rollback_recipe(subject, inventory)
        if life.rests(subject.state):  # between two gates, users may be down: then an unanswered question rolls the app back
            self.preconditions.refuse_move_without_operator(subject, inventory, recipe, states[states.index(to_state) : states.index(goal) + 1])
        self.preconditions.refuse_outage(subject, method, to_state)
        try:
            self._run_entry_checks(context, subject, to_state)
        except Blocked as error:
            if life.rests(subject.state) or self.subjects.needs_operator_after_failure(subject):
                raise
            self._roll_back_failed(subject, error)
        rows = _rows(recipe[to_state])
        transition = self.subjects.journal.begin(
            subject.id, leaves=subject.state, reaches=to_state, direction="forward", method=method.name, rows=rows,
            plan_hash=self.subjects.plan.hash, found=asdict(inventory) if inventory else {}, guarantee=asdict(method.guarantee),
            recipe=way_back.data(),
        )  # fmt: skip
        self._say_begin(transition, switchover=any(map(is_switchover, rows)) and self.subjects.announces_switchover(subject))
        self._run(transition, subject, context)

    def _resume(self, transition: Transition) -> None:
        """Continues an interrupted transition with its recorded rows. A change of the plan does not affect them."""
        subject = self.subjects.find(transition.subject)
        context = self.subjects.context(subject, transition)
        rows = self.subjects.journal.rows(transition.id)
        self.say(resumed_event(transition, rows))
        recorded = [(row, items.from_data(row.item)) for row in rows]
        if self.subjects.full_lifecycle(subject).rests(subject.state):
            self.preconditions.refuse_without_operator(subject, transition.reaches, [item for row, item in recorded if row.done_at is None])
        confirmed = max((row.n for row, item in recorded if isinstance(item, items.Confirm)), default=-1)
        if not any(row.attempt for row in rows if row.n > confirmed):
            # The downtime has not begun, so the window and the entry checks are checked again. The recorded `Confirm` asks the operator again.
            try:
                self.preconditions.refuse_outage(subject, self.subjects.method(subject), transition.reaches)
                self._run_entry_checks(context, subject, transition.reaches, transition)
            except (Refused, Unreachable) as error:
                self._fail(transition, subject, error)
        self._run(transition, subject, context)

    def _run_entry_checks(self, context: Context, subject: Subject, to_state: str, transition: Transition | None = None) -> None:
        records = EntryChecks(self.subjects.journal, self.say).run(context, subject, to_state, self.subjects.method(subject), transition)
        self._warnings[subject.id] = tuple(record.result.message for record in records if record.result.verdict == "warn")

    def _run(self, transition: Transition, subject: Subject, context: Context) -> None:
        # An invalid transition must be found before anything is sent. Building the state machine also takes time that would be downtime.
        life, method = self.subjects.lifecycle(subject), self.subjects.method(subject)
        state = state_machines.fire(life, subject.state, f"advance-{transition.reaches}")
        try:
            self._runner(transition, subject, context).run()
        except Interrupted:
            raise
        except (NotVerified, ExternalChange, OutcomeUnknown, Refused, Unreachable, Usage) as error:
            self._fail(transition, subject, error)
        gate, until = "", None
        if state in life.soaks:
            gate, until = "soak", self.subjects.ports.clock.now() + timedelta(seconds=self.subjects.entry(subject).soak)
        elif state in life.gates:
            gate = "operator" if state == life.prepared else "expires" if method.expiry_checks or method.expires_after else ""
        self.subjects.journal.end_transition(transition.id, state=state, outcome="done", gate=gate, soak_until=until)
        if life.rests(state):  # between two gates the latest rollback runbook is still correct
            self._write_runbook(subject, method)
        self.say({"event": "state", "subject": subject.id, "state": state})

    def _fail(self, transition: Transition, subject: Subject, error: MigrateError) -> NoReturn:
        """Ends a failed transition: refused if nothing was sent, else rolled back automatically, or parked after the switchover."""
        attempts = any(row.attempt for row in self.subjects.journal.rows(transition.id))
        if not attempts and self.subjects.full_lifecycle(subject).rests(transition.leaves):
            self.subjects.journal.end_transition(transition.id, state=transition.leaves, outcome="blocked", why=error.what)
            if isinstance(error, (Unreachable, Usage)):
                raise error
            raise _blocked(subject, error) from error
        if self.subjects.needs_operator_after_failure(subject):
            raise self._park(transition, subject, error) from error
        self._roll_back_failed(subject, error, transition)

    def _roll_back_failed(self, subject: Subject, error: MigrateError, transition: Transition | None = None) -> NoReturn:
        """Rolls back automatically, to the last gate: undoing only the failed transition would leave the app down."""
        for id_ in self.subjects.method(subject).rollback_checks:
            result = check_until(self.subjects.context(subject, transition), id_)
            if not result.passes:
                raise self._park(transition, subject, error, f"an automatic rollback is not safe: {result.message}") from error
        if kinds.by_name(subject.kind).changes_machines and (lost := data_lost_with_vm(self.subjects.context(subject, transition))):
            raise self._park(transition, subject, error, f"an automatic rollback is not safe: {lost}") from error
        life = self.subjects.lifecycle(subject)
        to_state = life.first if subject.state == life.first else life.rollback_state
        if transition is not None and transition.leaves == transition.reaches:
            to_state = transition.leaves  # a task that was done again: its earlier result stays
        try:
            self.refuse_skipped_undos(subject, [to_state])
        except Refused as refusal:
            raise self._park(transition, subject, error, refusal.what) from error
        started_rows = self.subjects.started_rows(subject, to_state)
        down = any(transition.down_from for transition, _ in started_rows)
        stays = ", ".join(staying_steps(row for _, row in started_rows))
        undone = f"All changes of this move were undone{f', except {stays}' if stays else ''}."
        back = self._begin_rollback(subject, to_state, by_itself=True, why=error.what)
        self._run_rollback(back)
        left = "".join(f" {leftover}." for leftover in leftovers(self.subjects.journal.rows(back.id)))
        safe = f"{subject.id} is {self.subjects.find(subject.id).state}. {undone}{left}"
        if (isinstance(error, (Refused, Usage)) or error.data.get("check") or error.data.get("declined")) and not down:
            raise _blocked(subject, error, safe) from error
        what = f"{subject.id} was rolled back to {to_state}: {error.what}"
        raise RolledBack(
            what, why=error.what, safe=safe, hint=f"migrate history {subject.id} | migrate advance {subject.id}", failed=error,
            row=error.data.get("name", ""), failed_transition=self._failure_data(subject.id, back.id),
        ) from error  # fmt: skip

    # ---- rollback ----

    def _undone_by_operator(self, subject: Subject) -> str:
        """The name of a finished step whose change is gone: an operator has followed the rollback runbook. "" if there is none."""
        life = self.subjects.full_lifecycle(subject)
        rows = [row for _, row in self.subjects.started_rows(subject, life.rollback_state)]
        deleted = {replace(row.change.ref, kind="") for row in rows if row.change is not None and row.change.after is None}  # by this move
        changes = [(row.name, row.change) for row in rows if row.done_at is not None and row.undo and row.change is not None]
        if not life.prepared or not changes or self.subjects.needs_operator_after_failure(subject):
            return ""
        context = self.subjects.context(subject)
        return next(
            (name for name, change in changes if replace(change.ref, kind="") not in deleted and change.compare(context.get(change.ref)) == "before"),
            "",
        )

    def _roll_back_undone(self, subject: Subject, name: str) -> Outcome:
        """Completes the rollback that an operator has begun by hand."""
        to_state = self.subjects.full_lifecycle(subject).rollback_state
        self.refuse_skipped_undos(subject, [to_state])
        back = self._begin_rollback(subject, to_state, by_itself=True, why=f"{name} was undone outside of `migrate`")
        self._run_rollback(back)
        return self._rolled_back(subject.id, back)

    def _rows_to_undo(self, subject: Subject, to_state: str) -> list[tuple[Transition, Row]]:
        started_rows = self.subjects.started_rows(subject, to_state)
        if to_state == subject.state:  # undo only the failed transition, not the earlier one that led to this state
            open_ = self.subjects.journal.open_transition(subject.id)
            started_rows = [(transition, row) for transition, row in started_rows if open_ is not None and transition.id == open_.id]
        return started_rows

    def _rollback_rows(self, subject: Subject, to_state: str) -> tuple[list[NewRow], int | None]:
        method, found = self.subjects.method(subject), self.subjects.inventory(subject)
        others = self.subjects.shared_steps.rows_of_others(subject, to_state)
        return rollback_rows(method, self.subjects.entry(subject), found, to_state, self._rows_to_undo(subject, to_state), others)

    def _begin_rollback(self, subject: Subject, to_state: str, *, by_itself: bool, why: str) -> Transition:
        return self._record_rollback(subject, to_state, *self._rollback_rows(subject, to_state), by_itself=by_itself, why=why)

    def _record_rollback(
        self, subject: Subject, to_state: str, rows: Sequence[NewRow], first: int | None, *, by_itself: bool, why: str
    ) -> Transition:
        method, found = self.subjects.method(subject), self.subjects.inventory(subject)
        if not by_itself:
            self.preconditions.refuse_without_operator(subject, to_state, [items.from_data(row.item) for row in rows], "rollback")
        back = self.subjects.journal.begin(
            subject.id, leaves=subject.state, reaches=to_state, direction="back", method=method.name, rows=rows, of=first, by_itself=by_itself,
            plan_hash=self.subjects.plan.hash, found=asdict(found) if found is not None else {}, guarantee=asdict(method.guarantee), why=why[:500],
        )  # fmt: skip
        self._say_begin(back, why=why)
        return back

    def _run_rollback(self, back: Transition) -> None:
        subject = self.subjects.find(back.subject)
        context = self.subjects.context(subject, back)
        life, method, state = self.subjects.lifecycle(subject), self.subjects.method(subject), back.reaches
        if subject.state != state:  # equal if the failed transition did not reach a new state
            state = state_machines.fire(life, subject.state, f"back-to-{state}")
        try:
            self._runner(back, subject, context).run()
        except (NotVerified, ExternalChange, OutcomeUnknown, Refused, Unreachable, Usage) as error:
            parked = self._park(back, subject, error, "the rollback is not complete")
            if isinstance(row := error.data.get("row"), Row) and life.prepared and back.reaches == life.prepared and back.why != COMPLETES:
                options = [*([WITHOUT_COPY] if copy_back(row) else []), *([TALOS_IS_OFF] if needs_talos(row, context) else [])]
                command = f"migrate rollback {subject.id}"
                parked.hint = " | ".join(f"{command} {option}" for option in ("(tries again)", *options)) if options else parked.hint
            raise parked from error
        self.subjects.journal.end_transition(back.id, state=state, outcome="done", gate="operator" if state == life.prepared else "")
        self._write_runbook(subject, method)
        self.say({"event": "state", "subject": subject.id, "state": state, "direction": "back"})
        reopen(self.subjects, subject.id, self.say)

    # ---- ends ----

    def _park(self, transition: Transition | None, subject: Subject, error: MigrateError, more: str = "") -> NeedsOperator:
        if transition is not None:
            self.subjects.journal.park(transition.id, error.what)
        safe = "Completed steps are recorded."
        if self.subjects.method(subject).guarantee.data not in ("none", "unknown"):
            attempted = self.subjects.switchover_attempted(subject)
            safe = "The switchover was attempted, so new data may be on Talos." if attempted else "The current data is on K3s."
        step = f"{transition.leaves} -> {transition.reaches}" if transition is not None else subject.state
        why = "; ".join(part for part in (more, error.why) if part)
        return NeedsOperator(
            f"{subject.id} has stopped in {step}: {error.what}", why=why, safe=safe,
            hint=f"migrate advance {subject.id} (tries again) | migrate rollback {subject.id}", failed=error,
            failed_transition=self._failure_data(subject.id, transition.id if transition is not None else 0),
        )  # fmt: skip

    def _failure_data(self, id_: str, transition_id: int) -> dict[str, Any]:
        """What a failure message needs to say where the data is and whether users are down."""
        journal = self.subjects.journal
        transitions = journal.transitions(id_)
        failed = next((transition for transition in transitions if transition.id == transition_id), None)
        rows = journal.rows(transition_id) if failed is not None else []
        now = self.subjects.ports.clock.now()
        return {"subject": journal.subject(id_), "transitions": transitions, "transition": failed, "rows": rows, "now": now}

    def _rolled_back(self, id_: str, back: Transition) -> Outcome:
        state = self.subjects.find(id_).state
        error = RolledBack(
            f"{id_} was rolled back to {state}: {back.why}", why=back.why, safe="All changes of the move were undone.",
            hint=f"migrate advance {id_}", failed_transition=self._failure_data(id_, back.id),
        )  # fmt: skip
        return Outcome(id_, state, error.exit, (), error)

    def _at_gate(self, subject: Subject, more: str = "") -> Outcome:
        lines = [f"{subject.id} is {subject.state}"]
        if subject.soak_until is not None:
            lines.append(f"soaks until {subject.soak_until:%Y-%m-%d %H:%M} UTC")
        lines += [more] if more else []
        return Outcome(subject.id, subject.state, lines=(", ".join(lines),), next=self._next(subject))

    def _next(self, subject: Subject) -> str:
        """What `advance` does next, and the command."""
        if self.subjects.lifecycle(subject).next_gate(subject.state) is None:
            return "Next in the plan: migrate advance"
        after = "After the soak" if self.subjects.soaks(subject) else "Next"
        does = self.subjects.method(subject).next.get(subject.state, "")
        return f"{after}{f', {does}' if does else ''}: migrate advance {subject.id}"

    def renew_runbooks(self) -> None:
        """Replaces the runbooks that are not signed. If that is not possible now, they stay refused, and the next command tries again."""
        with suppress(MigrateError, OSError):
            for subject in self.subjects.journal.subjects_with_unsigned_runbook():
                if self.subjects.inventory(subject) is not None:
                    self._write_runbook(subject, self.subjects.method(subject))

    # ---- inside ----

    def _say_begin(self, transition: Transition, *, switchover: bool = False, why: str = "") -> None:
        states = {"leaves": transition.leaves, "reaches": transition.reaches}
        event = {"event": "begin", "subject": transition.subject, **states, "direction": transition.direction}
        self.say({**event, "switchover": switchover, "automatic": transition.by_itself, **({"why": why} if why else {})})

    def _runner(self, transition: Transition, subject: Subject, context: Context) -> TransitionRunner:
        context.key, context.rolling_back = transition.key, transition.direction == "back"
        method, journal = self.subjects.method(subject), self.subjects.journal
        has_outage = bool(method.outage_states) and transition.why != COMPLETES
        hooks = MoveHooks(
            lambda: self.stopping, has_outage, preconditions=self.preconditions, subject=subject, method=method,
            transition=transition, write_runbook=lambda: self._write_runbook(subject, method),
            warnings=self._warnings.get(subject.id, ()), over_limit_at_start=self._over_limit,
        )  # fmt: skip
        say = self.say
        if method.outage_states:
            say = OutageEvents(say, self.subjects.ports.clock, journal.transitions(subject.id), self.subjects.entry(subject).outage)
        has_ended = self._leaves_out_target(transition, subject, context)
        return TransitionRunner(transition, context, journal, self.subjects.ports.operator, say, hooks, has_ended, self.subjects.shared_steps)

    def _leaves_out_target(self, transition: Transition, subject: Subject, context: Context) -> bool:
        """Whether a rollback only cleans up after a cluster that has ended. One that returns an app to K3s never leaves out a row by itself."""
        if transition.direction != "back" or kinds.by_name(subject.kind).changes_machines:
            return False
        if transition.why == COMPLETES:
            return not context.has_target or target_has_ended(context)
        return transition.reaches == self.subjects.full_lifecycle(subject).first and target_has_ended(context)

    def _write_runbook(self, subject: Subject, method: Method) -> None:
        """Replaces the rollback runbook of a subject that can be prepared. `method`: of the move, because that of the plan can be another one."""
        subject = replace(self.subjects.find(subject.id), method=method.name)
        life = self.subjects.full_lifecycle(subject)
        if not life.prepared:
            return
        open_ = self.subjects.journal.open_transition(subject.id)
        further = open_ is not None and open_.leaves == life.prepared
        to_state = life.prepared if further or life.is_past_prepared(subject.state) else life.first
        started_rows = self.subjects.started_rows(subject, to_state)
        others = self.subjects.shared_steps.rows_of_others(subject, to_state)
        rows, _ = rollback_rows(method, self.subjects.entry(subject), self.subjects.inventory(subject), to_state, started_rows, others)
        changes = {row.name: row.change for _, row in started_rows if row.change is not None}
        command = f"migrate rollback {subject.id}" + (f" --to {to_state}" if to_state == life.first else "")
        written = [ownership.row_for_runbook(self.subjects.journal, row) for row in rows]
        page = rollback_runbook.text(subject.id, to_state, command, written, changes, self.subjects.connect()[0], self.subjects.journal.world)
        self.subjects.journal.write_runbook(subject.id, page)


def _rows(recipe: Sequence[items.Item]) -> list[NewRow]:
    return [NewRow(name, items.to_data(item)) for name, item in zip(row_names(recipe), recipe, strict=True)]


def _blocked(subject: Subject, error: MigrateError, safe: str = "Nothing was changed.") -> Refused:
    if isinstance(error, Refused) and not isinstance(error, Blocked):
        error.safe = safe
        return error
    if error.data.get("declined"):
        return Refused(f"{subject.id}: {error.data['result'].message}", safe=safe, hint=f"migrate advance {subject.id}")
    check, result = error.data.get("check") or error.data.get("name", ""), error.data.get("result")
    why = getattr(result, "fix", "") or error.hint
    return Blocked(error.what, why=why, safe=safe, hint=f"migrate preflight {subject.id}", check=check, result=result)
