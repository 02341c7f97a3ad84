"""Moves one subject forward to a gate, or back. `Session` calls it for the subject of a command, and `phases.py` for each subject of a phase.

It chooses the triggers (`triggers/`), so that a repeated command continues where an interrupted one has stopped. It alone decides whether a failed
transition is refused, is rolled back automatically, or is parked for the operator. `failed_moves.py` has the errors for these three ends.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, Literal, NoReturn

from portkey_migrate.apps.workloads.running_app import runs_only_on_k3s
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import (  # fmt: skip
    Blocked,
    MigrateError,
    NeedsOperator,
    Refused,
    Unreachable,
    Usage,
)
from portkey_migrate.core.events import EventHandler, StateLine
from portkey_migrate.core.hints import Hint, arguments
from portkey_migrate.core.model import CLUSTERS
from portkey_migrate.core.model.relocation import RELOCATE
from portkey_migrate.core.model.tasks import ADOPTED, FINISH_TASK, method_text
from portkey_migrate.core.model.trials import TRIAL, trial_task
from portkey_migrate.data.copy import copies
from portkey_migrate.journal import outages
from portkey_migrate.journal.rows import NewRow, Row, Subject, Transition
from portkey_migrate.journal.stored_texts import Purpose
from portkey_migrate.journal.to_undo import leftovers
from portkey_migrate.journal.way_back import Way
from portkey_migrate.moves.control import failed_moves
from portkey_migrate.moves.control.exposed_routes import ExposedRoutes
from portkey_migrate.moves.control.relocation_rollbacks import RelocationRollbacks
from portkey_migrate.moves.control.repetitions import Repetition, changed_installation, repetitions_before
from portkey_migrate.moves.conversions import changed_machines
from portkey_migrate.moves.conversions.machine_advice import add_advice_about_machines
from portkey_migrate.moves.engine.execution import Execution, resumed_event
from portkey_migrate.moves.questions.questions import rollback_keeps
from portkey_migrate.moves.questions.trial_statements import app_to_try, why_never_tried
from portkey_migrate.moves.recorded.copies_back import cannot_keep
from portkey_migrate.moves.recorded.rollback_rows import states_to_roll_back_to, staying_steps
from portkey_migrate.moves.rollback.k3s_disks import refuse_app_without_way_back, way_back_of
from portkey_migrate.moves.rollback.undos import refuse_rollback_that_skips, rows_of_rollback
from portkey_migrate.moves.rollback.waivers import TALOS_IS_OFF, RollbackNeeds, Waiver, before_talos_returns, command_after_rollback_by_hand
from portkey_migrate.moves.rollback.without_talos import rows_to_complete, target_has_ended
from portkey_migrate.moves.run import StoresCopies
from portkey_migrate.moves.subjects.missing_permissions import require_for_unfinished_move
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.trial_runs import evening_trials, stopped_trials
from portkey_migrate.moves.trial_runs.planned_trial import try_before_downtime
from portkey_migrate.moves.trial_runs.trial_run import TrialRun
from portkey_migrate.moves.triggers.back import Abort, Complete, Continue, ResumeRollback, Rollback, Waive
from portkey_migrate.moves.triggers.forward import Advance, Resume
from portkey_migrate.moves.triggers.model import Model
from portkey_migrate.moves.triggers.relocation import AbortRelocation
from portkey_migrate.moves.triggers.repeat import Repeat
from portkey_migrate.moves.triggers.trial import AdvanceAfterTrial
from portkey_migrate.moves.triggers.without_steps import Resolve
from portkey_migrate.moves.triggers.without_store import AbortWithoutCopy

#: `--to` waits for a soak that ends within these seconds, and is refused before a longer one.
_AWAITED_SOAK = 5.0


@dataclass(frozen=True)
class Outcome:
    """The result of one command on one subject."""

    subject: str
    state: str
    exit: int = 0
    lines: tuple[str, ...] = ()
    error: MigrateError | None = None
    next: str = ""  # what comes next, and its command
    details: Mapping[str, Any] = field(default_factory=dict)  # further keys for `-o json`
    ahead: Literal["", "soak", "plan"] = ""  # `next` has to wait for a soak, or it leaves this subject for the rest of the plan
    goes_on: bool = False  # nothing has to be awaited, so the command continues with the next part of the plan


@dataclass
class Transitions:
    """Advances and rolls back single subjects."""

    subjects: Subjects
    say: EventHandler
    rehearsal: bool = False  # in the lab, `--to` may name any state
    waiver: Waiver = field(default_factory=Waiver)
    stopping: Callable[[], bool] = lambda: False  # whether the operator has pressed Ctrl-C
    write_ahead: StoresCopies | None = None

    def __post_init__(self) -> None:
        self.execution = Execution(self.subjects, self.say, self.stopping, self.write_ahead)

    # ---- commands ----

    def advance(self, id_: str, to: str | None = None, *, limit: str | None = None) -> Outcome:
        """Moves to the state `to`, through gates. Without `to` it stops at the next gate, or at `limit` if that comes first."""
        subject = self.subjects.find(id_)
        if subject.state in self.subjects.full_lifecycle(subject).one_way:
            return Outcome(id_, subject.state, lines=(f"{id_} is {subject.state}, nothing to do",))
        with ExposedRoutes(self.execution, self.fail, subject).watching(stays=to == subject.state), self._command_on(id_):
            return self._advance(id_, to, limit)

    def _advance(self, id_: str, to: str | None, limit: str | None) -> Outcome:
        subject = self.subjects.find(id_)
        life = self.subjects.lifecycle(subject)
        self._report_changed_method(subject)
        self._report_shorter_soak(subject)
        self._refuse_invalid_goal(subject, to)
        evening_trials.before_task(self.execution, subject, self.remove_trial)
        open_ = self.subjects.journal.open_transition(id_)
        if open_ is not None and open_.direction == "back":
            ended = self._relocation(id_).before_advance(open_) if subject.method == RELOCATE else self._resume_rollback(subject, open_)
            return self._rolled_back(id_, ended) if ended is not None else self._advance_after_rollback(id_, to, limit)
        if undone := self._undone_by_operator(subject):
            return self._roll_back_undone(subject, undone)
        is_unfinished = open_ is not None or not life.rests(subject.state)
        if subject.kind == "app" and is_unfinished and not self.subjects.method(subject).outage_task:
            require_for_unfinished_move(self.subjects.context(subject, open_))
        self._repeat_what_has_not_held(subject)
        if open_ is not None:
            self._refuse_after_rollback_by_hand(subject)
            self._resume(subject)
            subject = self.subjects.find(id_)
            if to is None and (subject.state in life.gates or subject.state == limit):
                return self._at_gate(subject)
        if self.subjects.has_expired(subject):
            return self._do_again(subject)
        goal = to or life.next_gate(subject.state, limit)
        if goal is None or life.reached(subject.state, goal) or (to is None and self.subjects.soaks(subject)):
            return self._at_gate(subject, "nothing to do before that" if self.subjects.soaks(subject) else "nothing to do")
        self.execution.refuse_while_others_unfinished(subject, goal)
        self._refuse_after_rollback_by_hand(subject)
        if subject.state == life.prepared:
            self.remove_trial(id_)
        return self._forward_to(subject, goal)

    def _advance_after_rollback(self, id_: str, to: str | None, limit: str | None) -> Outcome:
        """Goes on after a rollback that was given up."""
        for text in self._what_stays(self.subjects.journal.transitions(id_)[-1]):
            self.say({"event": "note", "text": text})
        subject = self.subjects.find(id_)
        return self._at_gate(subject) if subject.state in self.subjects.lifecycle(subject).gates else self._advance(id_, to, limit)

    def _relocation(self, id_: str) -> RelocationRollbacks:
        return RelocationRollbacks(self.execution, self.fire_rollback, id_)

    def _forward_to(self, subject: Subject, goal: str) -> Outcome:
        life = self.subjects.lifecycle(subject)
        is_tried = app_to_try(self.subjects, subject) is not None
        if not is_tried:
            self._report_failed_trial(subject)
        while subject.state != goal:
            clock = self.subjects.ports.clock
            if subject.soak_until is not None and 0 < (left := (subject.soak_until - clock.now()).total_seconds()) <= _AWAITED_SOAK:
                clock.sleep(left + 0.01)
            self._forward(subject, life.next(subject.state), goal)
            subject = self.subjects.find(subject.id)
        trial = self.subjects.journal.latest_trials().get(subject.id) if is_tried else None
        return replace(self._at_gate(subject), details={"trial": trial.document()} if trial is not None else {})

    def _repeat_what_has_not_held(self, subject: Subject) -> None:
        changed_machines.end_outdated_transition(self.subjects, subject)
        for repetition in repetitions_before(self.subjects, subject):
            self._repeat(repetition)

    def _repeat(self, repetition: Repetition) -> None:
        subject, dest, items, why, machine = repetition
        repeat = Repeat(self.subjects.lifecycle(subject), subject, dest, self.execution, self.fail, dest, items, why)
        if machine is not None:
            repeat.context.machine = machine
        repeat.fire()

    def _use_todays_plan(self, advance: Advance) -> None:
        """Gives the next transition of a machine the disk and the MAC address that the plan has now, unless it is too late for that."""
        if advance.subject.state == changed_machines.INSTALLED:
            if warning := changed_machines.warning_of_late_change(self.subjects, advance.subject):
                self.say({"event": "note", "text": warning})
        elif (change := changed_machines.changed_machine(self.subjects, advance.subject)) is not None:
            self.say({"event": "note", "text": f"{change.why}."})
            advance.context.machine = change.machine

    def _report_changed_method(self, subject: Subject) -> None:
        """A method that was changed in the plan takes effect when the subject is back at its first state. Until then the operator is told."""
        plan, recorded = self.subjects.plan, method_text(subject.method, self.subjects.strategy(subject))
        planned = method_text(plan.method_of(subject.id), plan.strategy_of(subject.id))
        if planned not in ("", recorded) and subject.method != ADOPTED:
            self.say({"event": "method", "subject": subject.id, "in_plan": planned, "recorded": recorded})

    def _report_failed_trial(self, subject: Subject) -> None:
        """The question before the downtime says it too, but `-y` does not show that."""
        trial = self.subjects.journal.latest_trials().get(subject.id) if subject.state == self.subjects.full_lifecycle(subject).prepared else None
        if trial is not None and trial.result is not None and trial.result.start_seconds is None:
            text = f"Warning: {subject.id} did not work in its last trial, which {trial.result.summary}. {trial.result.findings[0]}"
            self.say({"event": "note", "text": text})

    def _report_shorter_soak(self, subject: Subject) -> None:
        """The end of a soak is recorded when it begins. An app cannot move again by itself if all have moved at once."""
        entry, since, until = self.subjects.plan.entry(subject.id), subject.since, subject.soak_until
        if entry and since and until and self.subjects.soaks(subject) and entry.soak + 1 < (until - since).total_seconds():
            text = f"The plan now has a shorter soak for {subject.id}, but a soak that has begun keeps its end."
            if not self.subjects.method(subject).outage_task:
                text += f" To commit earlier, roll the app back and move it again: migrate rollback {arguments(subject.id)}"
            self.say({"event": "note", "text": text})

    def _refuse_invalid_goal(self, subject: Subject, to: str | None) -> None:
        """Refuses a `--to` that is not a gate of the subject."""
        if to is None:
            return
        life = self.subjects.full_lifecycle(subject)
        if to not in life.states:
            raise Usage(f"{to!r} is not a state of {subject.kind}", hint=f"migrate graph {subject.kind}")
        if to in life.one_way:
            raise Usage(f"`advance` does not lead to {to}", hint=("migrate finish", f"migrate forget {arguments(subject.id)}"))
        if to not in life.gates and not self.rehearsal:
            raise Usage(
                f"--to must be one of {', '.join(life.gates)}. Only a rehearsal can stop at {to}, which is between two of them",
                hint=f"migrate advance {arguments(subject.id)}",
            )
        if to not in self.subjects.lifecycle(subject).states:
            raise Usage(f"method {subject.method} has no state {to}", hint=f"migrate graph {arguments(subject.id)}")

    def _do_again(self, subject: Subject) -> Outcome:
        """Does a finished task again, because its result is too old or incomplete."""
        self.execution.refuse_while_others_unfinished(subject, subject.state)
        self._forward(subject, subject.state, subject.state)
        return self._at_gate(self.subjects.find(subject.id))

    def rollback(self, id_: str, to: str | None = None, *, among_others: bool = False, is_named: bool = True) -> Outcome:
        """Rolls back to where the subject was prepared, or to the state `to`.

        `among_others`: the statement that machines are off was made for many apps, so one whose nodes are ready gets its normal rollback.
        `is_named`: False if the command names a phase, or `all`.
        """
        with self._command_on(id_):
            subject = self.subjects.find(id_)
            if subject.method == RELOCATE and to in (None, self.subjects.lifecycle(subject).first):
                ended = self._relocation(id_).roll_back(without_copy=self.waiver.without_copy, only_if_needed=not is_named)
                state = self.subjects.find(id_).state
                return Outcome(id_, state, lines=(StateLine(id_, state), *(self._what_stays(ended) if ended is not None else ())))
            return self._rollback(id_, to, among_others=among_others, is_named=is_named)

    def _rollback(self, id_: str, to: str | None, *, among_others: bool, is_named: bool) -> Outcome:
        subject = self.subjects.find(id_)
        if subject.state in self.subjects.full_lifecycle(subject).one_way:
            raise Refused(f"{id_} is {subject.state} and cannot be rolled back", hint=f"migrate history {arguments(id_)}")
        refuse_app_without_way_back(self.subjects, subject)
        life = self.subjects.lifecycle(subject)
        targets, stays = dict.fromkeys((life.rollback_state, life.first)), ""
        open_, left = self.subjects.journal.open_transition(id_), list[str]()
        if (to is None or to in targets) and (ended := self._run_special_rollback(subject, open_, among_others=among_others)) is not None:
            left, subject, open_ = self._what_stays(ended), self.subjects.find(id_), None
            if to is None or subject.state == to or rows_to_complete(self.subjects.journal, id_):
                return Outcome(id_, subject.state, lines=(StateLine(id_, subject.state), *left))
        if to is not None and to not in targets:
            raise Usage(f"{id_} can be rolled back to {' or '.join(targets)}, not to {to}", hint=f"migrate rollback {arguments(id_)}")
        if subject.state == life.prepared and open_ is None and not self.waiver.talos_is_off:
            self.remove_trial(id_)
        to_states, method = states_to_roll_back_to(life, subject, open_, to), self.subjects.method(subject)
        if to_states and rows_to_complete(self.subjects.journal, id_):
            raise Refused(
                f"{id_} was rolled back while Talos was off, and that is not complete there",
                why=f"It can return to {to_states[-1]} when Talos answers, or when all Talos nodes are rolled back",
                hint=Hint(f"migrate rollback {arguments(id_)} --to {to_states[-1]}", f"without {TALOS_IS_OFF}"),
            )
        why = "the trial is removed" if subject.method == TRIAL else "requested by the operator"
        for part, to_state in enumerate(to_states, 1):
            back = Rollback(life, subject, to_state, self.execution, self._park_rollback, why, to_states[part:], is_named=is_named)
            self.fire_rollback(back)
            rows = self.subjects.journal.rows(back.transition.id)
            stays = "" if rows else method.words.get("stays", "")
            left, subject = [*left, *leftovers(rows)], self.subjects.find(id_)
        has_not_begun = not to_states and subject.state == life.first
        reached = StateLine(id_, subject.state, idle="nothing to roll back" if has_not_begun else "")
        further = f"To remove what was prepared: migrate rollback {arguments(id_)} --to {life.first}" if subject.state == life.prepared else ""
        return Outcome(id_, subject.state, lines=(f"{reached}; {stays}" if stays else reached, *left), next=further)

    def _run_special_rollback(self, subject: Subject, open_: Transition | None, *, among_others: bool) -> Transition | None:
        """Runs and returns any kind of rollback but a plain new one. None: nothing has run."""
        life = self.subjects.lifecycle(subject)
        unfinished = open_ if open_ is not None and open_.direction == "back" else None
        purpose = unfinished.purpose if unfinished is not None else None
        goals = [unfinished.reaches] if unfinished is not None else states_to_roll_back_to(life, subject, open_, None)
        postponed = rows_to_complete(self.subjects.journal, subject.id)
        may_waive = bool(self.waiver.option) and [*goals] == [life.rollback_state] and purpose is not Purpose.COMPLETES
        needs = self.execution.rollback_needs(subject) if may_waive or postponed else None  # it connects to the clusters
        back: Complete | Waive
        if needs is not None and postponed:
            if self.waiver.talos_is_off and not target_has_ended(needs.context):
                return None  # the postponed rows still cannot run
            back = Complete(life, subject, "", self.execution, self._park_rollback, Purpose.COMPLETES, needs, postponed)
        elif needs is not None and self._waiver_changes_a_row(subject, unfinished, needs, among_others=among_others):
            # A statement that was made while the API server answered has postponed only the rows that need the machine.
            can_do_more = self.waiver.talos_is_off and "target" not in needs.context.identity
            if unfinished is not None and purpose is self.waiver.reason and not can_do_more:
                return self._resume_rollback(subject, unfinished)
            back = Waive(life, subject, life.rollback_state, self.execution, self._park_rollback, self.waiver.reason, needs, self.waiver)
        else:
            return None if unfinished is None else self._resume_rollback(subject, unfinished)
        self.fire_rollback(back)
        return back.transition

    def fire_rollback(self, back: Model) -> None:
        """Each rollback that the operator requests passes through here, where a dry run stops (`moves/control/rollback_dry_run.py`)."""
        back.fire()

    def _waiver_changes_a_row(self, subject: Subject, unfinished: Transition | None, needs: RollbackNeeds, *, among_others: bool) -> bool:
        """Whether the option gives up something that the rollback would still do. `--without-copy`, for example, needs a copy that is not done."""
        to_state = self.subjects.full_lifecycle(subject).rollback_state
        if needs.has_nothing_on_talos(to_state) or (among_others and needs.has_ready_nodes()):
            return False
        refuse_rollback_that_skips(self.subjects, subject, [to_state])
        ahead: Sequence[Row | NewRow] = rows_of_rollback(self.subjects, subject, to_state)[0]
        if unfinished is not None:
            ahead = [row for row in self.subjects.journal.rows(unfinished.id) if row.done_at is None]
        return any(self.waiver.applies_to(row, needs.context) for row in ahead)

    def remove_trial(self, id_: str) -> None:
        """Removes the trial of an app, if one was kept or interrupted. It would take the app's room on Talos, and can hold its volume on K3s."""
        moves = self.subjects.journal.transitions(trial_task(id_)) if id_.startswith("app/") else []
        if moves and moves[-1].method == TRIAL:
            self.rollback(trial_task(id_))

    def resolve(self, row: Row, outcome: Literal["done", "undone"]) -> None:
        """Records whether the call of an open row was successful, as the operator says."""
        journal = self.subjects.journal
        id_ = next(known.id for known in journal.subjects() if any(transition.id == row.transition for transition in journal.transitions(known.id)))
        subject = self.subjects.find(id_)
        Resolve(self.subjects.full_lifecycle(subject), subject, "", journal, row, outcome, self.subjects.ports.operator.confirm_typed).fire()

    def _what_stays(self, back: Transition) -> list[str]:
        """What the operator has to know after a rollback."""
        rows, subject = self.subjects.journal.rows(back.id), self.subjects.find(back.subject)
        return [*leftovers(rows), *before_talos_returns(subject, rows, self.subjects.inventory(subject))]

    @contextmanager
    def _command_on(self, id_: str) -> Iterator[None]:
        with stopped_trials.removing_afterwards(self.execution, id_, self.remove_trial), self.execution.moving(id_), self._progress_in_errors(id_):
            yield

    @contextmanager
    def _progress_in_errors(self, id_: str) -> Iterator[None]:
        """A refusal after the first transition of a command must not say that nothing was changed."""
        before = self.subjects.find(id_).state
        try:
            yield
        except MigrateError as error:
            state = self.subjects.find(id_).state
            if state != before and error.has_default_state:
                error.safe = f"{id_} was moved from {before} to {state}."
            raise

    # ---- forward ----

    def _forward(self, subject: Subject, to_state: str | None, goal: str) -> None:
        """Runs the transition to `to_state`. Raises an error if it fails, after an automatic rollback if that is needed."""
        if to_state is None:
            raise Usage(f"{subject.id} is {subject.state}, and no state follows", hint="migrate status")
        if to_state == changed_machines.INSTALLED and (repetition := changed_installation(self.subjects, subject)) is not None:
            self._repeat(repetition)
            return
        life = self.subjects.lifecycle(subject)
        advance = Advance(life, subject, to_state, self.execution, self.fail, goal)
        if to_state != changed_machines.INSTALLED:
            self._use_todays_plan(advance)
        if subject.state == life.prepared and (app := app_to_try(self.subjects, subject)) and not why_never_tried(self.subjects, subject):
            run = TrialRun(self.execution, subject.id, self.remove_trial, is_requested=False)
            advance = AdvanceAfterTrial(life, subject, to_state, self.execution, self.fail, goal, partial(try_before_downtime, run, app))
        if (refusal := advance.try_to_fire()) is None:
            return
        if not isinstance(refusal, Blocked) or life.rests(subject.state) or self.subjects.needs_operator_after_failure(subject):
            raise refusal
        self._roll_back_failed(subject, refusal)  # an app must not stay between two gates

    def _resume(self, subject: Subject) -> None:
        transition = self.subjects.journal.open_transition(subject.id)
        if transition is None:  # a repetition has replaced it
            return
        self.execution.refuse_while_others_unfinished(subject)
        rows = self.subjects.journal.rows(transition.id)
        resume = Resume(self.subjects.lifecycle(subject), subject, transition.reaches, self.execution, self.fail, transition, rows)
        self.say(resumed_event(transition, rows))
        refusal = resume.try_to_fire()
        if isinstance(refusal, (Refused, Unreachable)):
            self.fail(transition, subject, refusal)
        if refusal is not None:
            raise refusal

    def fail(self, transition: Transition, subject: Subject, error: MigrateError) -> NoReturn:
        """Ends a failed transition: refused if nothing was sent, else rolled back automatically, or parked after the switchover."""
        add_advice_about_machines(self.subjects, subject, error)
        if error.result is not None and (state := error.result.taken_back):
            self.subjects.journal.end_transition(transition.id, state=transition.leaves, outcome="blocked", why=error.what)
            raise failed_moves.taken_back(subject, error, state) from error
        attempts = any(row.attempt for row in self.subjects.journal.rows(transition.id))
        replaces_attempts = transition.is_repetition and transition.leaves != transition.reaches  # a rollback still has to undo those
        if not (attempts or replaces_attempts) and self.subjects.full_lifecycle(subject).rests(transition.leaves):
            self.subjects.journal.end_transition(transition.id, state=transition.leaves, outcome="blocked", why=error.what)
            if isinstance(error, (Unreachable, Usage)):
                raise error
            raise failed_moves.refused(subject, error) from error
        can_be_mended = subject.kind == "node" and error.result is not None and error.result.owner_can_mend
        if can_be_mended or transition.is_repetition or self.subjects.needs_operator_after_failure(subject):
            raise self._park(transition, subject, error) from error
        self._roll_back_failed(subject, error, transition)

    def _roll_back_failed(self, subject: Subject, error: MigrateError, transition: Transition | None = None) -> NoReturn:
        """Rolls back automatically, to the last gate: undoing only the failed transition would leave the app down."""
        life = self.subjects.lifecycle(subject)
        to_state = life.first if subject.state == life.first else life.rollback_state
        if transition is not None and transition.leaves == transition.reaches:
            to_state = transition.leaves  # a task that was done again: its earlier result stays
        started_rows = self.subjects.started_rows(subject, to_state)
        down = any(transition.down_from for transition, _ in started_rows)
        stays = ", ".join(staying_steps(row for _, row in started_rows))
        kept = self.subjects.method(subject).words.get("stays")
        undone = f"; {kept}." if kept else f". All changes of this move were undone{f', except {stays}' if stays else ''}."
        abort: Abort | AbortRelocation = Abort(life, subject, to_state, self.execution, self._park_rollback, error.what, transition)
        if subject.method == RELOCATE:
            abort = self._relocation(subject.id).abort(error.what)
        try:
            try:
                refusal = abort.try_to_fire()
            except NeedsOperator as parked:
                if not (isinstance(abort, Abort) and parked.failed is not None and cannot_keep(parked.failed)):
                    raise
                abort = AbortWithoutCopy(life, subject, to_state, self.execution, self._park_rollback, error.what, abort.transition)
                undone += self._announce_left_writes(abort, parked.failed)
                refusal = abort.try_to_fire()
        except MigrateError as stopped:  # only the error says why a move has failed, and this one takes its place
            stopped.why = ". ".join(filter(None, (stopped.why, f"The move had failed at {error.what}")))
            raise
        if refusal is not None:
            if not isinstance(refusal, Refused):
                raise refusal
            raise self._park(transition, subject, error, "; ".join(refused.what for refused in abort.refusals)) from error
        back = abort.transition
        left = "".join(f" {leftover}." for leftover in leftovers(self.subjects.journal.rows(back.id)))
        safe = f"{subject.id} is {self.subjects.find(subject.id).state}{undone}{left}"
        is_known_loss = error.result is not None and error.result.loss
        if (isinstance(error, (Refused, Usage)) or error.check or error.declined or is_known_loss) and not down:
            raise failed_moves.refused(subject, error, safe) from error
        raise failed_moves.rolled_back(self.subjects, back, safe, error) from error

    def _announce_left_writes(self, abort: AbortWithoutCopy, cause: MigrateError) -> str:
        """Returns the sentence for the end of the command."""
        left = f"What the app has written to PVC {', '.join(abort.claims_left())} on Talos is not copied back, and stays there."
        self.say({"event": "note", "text": f"Warning: {cause.what.rstrip('.')}. {left}"})
        return f" {left}"

    # ---- rollback ----

    def _undone_by_operator(self, subject: Subject) -> str:
        """The name of a finished step whose change is gone: an operator has followed the rollback runbook. "" if there is none."""
        life = self.subjects.full_lifecycle(subject)
        rows = [row for _, row in self.subjects.started_rows(subject, life.rollback_state)]
        deleted = {replace(row.change.ref, kind="") for row in rows if row.change is not None and row.change.after is None}  # by this move
        changes = [(row.name, row.change) for row in rows if row.done_at is not None and row.undo and row.change is not None]
        changes = [(name, change) for name, change in changes if change.ref.system != copies.SYSTEM]  # each pass replaces the one before
        made = [row.change for row in rows if row.change is not None]
        changes = [(name, change) for name, change in changes if not any(map(change.is_taken_back_by, made))]  # by the move itself
        if not life.prepared or not changes or self.subjects.needs_operator_after_failure(subject):
            return ""
        context = self.subjects.context(subject)
        return next(
            (name for name, change in changes if replace(change.ref, kind="") not in deleted and change.compare(context.get(change.ref)) == "before"),
            "",
        )

    def _refuse_after_rollback_by_hand(self, subject: Subject) -> None:
        """After the switchover, a commit would let GitOps start a second writer, and let K3s end with the newest data."""
        method = self.subjects.method(subject)
        has_stopped_on_k3s = bool(method.outage_states) or subject.state == "protected"
        if subject.kind != "app" or not has_stopped_on_k3s or method.outage_task or not self.subjects.switchover_attempted(subject):
            return
        context = self.subjects.context(subject)
        if runs_only_on_k3s(context):
            hint = Hint(command_after_rollback_by_hand(context), "after a rollback by hand")
            raise Refused(f"{subject.id} runs on K3s again, and not on Talos", hint=hint)

    def _roll_back_undone(self, subject: Subject, name: str) -> Outcome:
        """Completes the rollback that an operator has begun by hand."""
        life = self.subjects.lifecycle(subject)
        back = Continue(life, subject, life.rollback_state, self.execution, self._park_rollback, f"{name} was undone outside of `migrate`")
        if (needs := self.execution.rollback_needs(subject)) is not None:
            needs.refuse_copy_over_newer_files(back.rows()[0])
        back.fire()
        return self._rolled_back(subject.id, back.transition)

    def _resume_rollback(self, subject: Subject, back: Transition) -> Transition:
        copies_left = [row for row in self.subjects.journal.rows(back.id) if row.done_at is None and row.item.get("effect") == "copies:source"]
        if copies_left and (needs := self.execution.rollback_needs(subject)) is not None:
            needs.refuse_copy_over_newer_files(copies_left)
        life = self.subjects.lifecycle(subject)
        self.fire_rollback(ResumeRollback(life, subject, back.reaches, self.execution, self._park_rollback, back.why, back))
        return back

    def _park_rollback(self, back: Transition, subject: Subject, context: Context, error: MigrateError) -> NoReturn:
        parked = self._park(back, subject, error, "the rollback is not complete")
        if back.reaches == self.subjects.full_lifecycle(subject).prepared and back.purpose is not Purpose.COMPLETES:
            parked.hint = failed_moves.waivers_to_offer(self.subjects, back, context, error) or parked.hint
        raise parked from error

    # ---- ends ----

    def _park(self, transition: Transition | None, subject: Subject, error: MigrateError, more: str = "") -> NeedsOperator:
        if transition is not None:
            self.subjects.journal.park(transition.id, error.what)
        return failed_moves.parked(self.subjects, transition, subject, error, more)

    def _rolled_back(self, id_: str, back: Transition) -> Outcome:
        error = failed_moves.rolled_back(self.subjects, back, "All changes of the move were undone.")
        return Outcome(id_, self.subjects.find(id_).state, error.exit, (), error)

    def _at_gate(self, subject: Subject, idle: str = "") -> Outcome:
        outcome, soaks = Outcome(subject.id, subject.state, lines=(self._state_line(subject, idle),)), self.subjects.soaks(subject)
        if self.subjects.lifecycle(subject).next_gate(subject.state) is None:
            return replace(outcome, next="Next in the plan: migrate advance", ahead="plan")
        when = ", ".join(filter(None, ("After the soak" if soaks else "Next", self.subjects.method(subject).next.get(subject.state))))
        return replace(outcome, next=f"{when}: migrate advance {arguments(subject.id)}", ahead="soak" if soaks else "")

    def _state_line(self, subject: Subject, idle: str) -> StateLine:
        if subject.kind != "app" or outages.is_down(self.subjects.journal.transitions(subject.id)):
            return StateLine(subject.id, subject.state, subject.soak_until, idle=idle)
        rollback = rollback_keeps(self.subjects.method(subject)) if subject.serves == "target" and self._goes_back_alone(subject) else ""
        return StateLine(subject.id, subject.state, subject.soak_until, CLUSTERS.get(subject.serves or "source", ""), rollback, idle)

    def _goes_back_alone(self, app: Subject) -> bool:
        is_closed = any(move.outcome != "blocked" for move in self.subjects.journal.transitions(FINISH_TASK))
        return way_back_of(self.subjects, app, is_closed=is_closed).way is Way.ALONE

    def renew_runbooks(self) -> None:
        """Replaces the runbooks that are not signed or lack the checks. If that is not possible now, the next command tries again."""
        with suppress(MigrateError, OSError):
            for subject in self.subjects.journal.subjects_with_outdated_runbook():
                if self.subjects.inventory(subject) is not None:
                    self.execution.write_runbook(subject, self.subjects.method(subject))
