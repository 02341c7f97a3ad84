"""The triggers that move an app, a node or a task forward: `advance`, and `resume` for an interrupted transition."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import asdict, dataclass, field, replace
from datetime import datetime, timedelta
from typing import NoReturn

from portkey_migrate.core import items
from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.cluster.computed_once import computed_once
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError, Refused, Unreachable
from portkey_migrate.core.model.tasks import ADOPTED
from portkey_migrate.journal.rows import CheckRecord, NewRow, Row, Subject, Transition
from portkey_migrate.moves import kinds, stored_items
from portkey_migrate.moves.engine.entry_checks import checks_of, failure_of, run_check
from portkey_migrate.moves.engine.execution import STEP_FAILURES, Execution
from portkey_migrate.moves.engine.subjects import Subjects
from portkey_migrate.moves.rollback.rows import is_switchover
from portkey_migrate.moves.rollback.stored_recipes import row_names
from portkey_migrate.moves.state_machines.lifecycle import ADVANCE, RESUME
from portkey_migrate.moves.triggers.model import Model
from portkey_migrate.moves.triggers.preconditions import Preconditions
from portkey_migrate.traffic.stand_ins.discovery import with_stand_ins


@dataclass
class _Forward(Model):
    execution: Execution
    fail: Callable[[Transition, Subject, MigrateError], NoReturn]  # ends a transition in which a step has failed
    transition: Transition = field(init=False)
    check_records: list[CheckRecord] = field(init=False, default_factory=list)
    _leaves_out_checks: bool = field(init=False, default=False)

    def __post_init__(self) -> None:
        super().__post_init__()
        self.subjects, self.preconditions = self.execution.subjects, self.execution.preconditions
        self.method = self.subjects.method(self.subject)

    @computed_once
    def context(self) -> Context:
        """Connects to the clusters, so no rule of the plan uses it."""
        return self.subjects.context(self.subject)

    # ---- guards ----

    def window_is_open(self) -> None:
        self.preconditions.refuse_outage(self.subject, self.method, self.dest)

    def applicable_checks(self) -> list[CheckDefinition]:
        return kinds.entry_checks(self.method, self.life, self.dest, self.context)

    @computed_once
    def _checks(self) -> tuple[dict[str, CheckDefinition], datetime]:
        """By id, and one time for all: they share the results of LIST calls, so they see the same state."""
        return {check.id: check for check in self.applicable_checks()}, self.context.refresh().now()

    def run_check(self, id_: str) -> bool:
        if self.refusals:
            self._leaves_out_checks = True
            return True
        applicable, now = self._checks
        try:
            if id_ in applicable:
                self.check_records.append(run_check(self.context, self.subject.id, applicable[id_], now, self.execution.say))
        except (Refused, Unreachable) as refusal:  # a cluster cannot be read, so the other checks would only wait for it
            self.refusals.append(refusal)
        return True

    def no_guard_blocks(self) -> bool:
        """Records the result of every check, also if all have passed."""
        if self.refusals:
            return False
        self.subjects.journal.record_checks(self.check_records)
        self.subjects.journal.flush()
        if (failure := failure_of(self.subject.id, self.check_records)) is not None:
            self.refusals.append(failure)
        return not self.refusals

    def report_left_out(self) -> None:
        if self._leaves_out_checks:
            which = "The other checks" if self.check_records else "The checks of the clusters"
            self.execution.say({"event": "note", "text": f"{which} did not run. To run them: migrate preflight {self.subject.id}"})

    # ---- the transition ----

    def act(self) -> None:
        try:
            self.execution.run(self.transition, self.subject, self.context)
        except STEP_FAILURES as error:
            self.fail(self.transition, self.subject, error)

    def commit(self) -> None:
        life, method, gate, until = self.life, self.method, "", None
        if self.state in life.soaks:
            gate, until = "soak", self.subjects.ports.clock.now() + timedelta(seconds=self.subjects.entry(self.subject).soak)
        elif self.state in life.gates:
            gate = "operator" if self.state == life.prepared else "expires" if method.expiry_checks or method.expires_after else ""
        self.subjects.journal.end_transition(self.transition.id, state=self.state, outcome="done", gate=gate, soak_until=until)
        if life.rests(self.state):  # between two gates the latest rollback runbook is still correct
            self.execution.write_runbook(self.subject, method)
        self.execution.say_about(self.transition, {"event": "state", "subject": self.subject.id, "state": self.state})


@dataclass
class Advance(_Forward):
    """A new transition to the next state."""

    trigger = ADVANCE
    goal: str  # the state at which the command stops

    @computed_once
    def _recipe(self) -> items.Recipe:
        return self.method.forward(self.subjects.entry(self.subject), self.context.subject_inventory)

    def is_in_the_plan(self) -> None:
        self.preconditions.refuse_removed(self.subject)

    def rollback_is_complete(self) -> None:
        self.preconditions.refuse_incomplete_rollback(self.subject)

    def prepared_objects_exist(self) -> None:
        self.preconditions.refuse_deleted_objects(self.subject)

    def needs_are_met(self) -> None:
        self.preconditions.refuse_unmet_needs(self.subject)

    def soak_is_over(self) -> None:
        self.preconditions.refuse_during_soak(self.subject)

    def operator_can_answer(self) -> None:
        states = list(self._recipe)
        ahead = states[states.index(self.dest) : states.index(self.goal) + 1]
        self.preconditions.refuse_move_without_operator(self.subject, self.context.subject_inventory, self._recipe, ahead)

    def record(self) -> None:
        subject, method, inventory = self.subject, self.method, self.context.subject_inventory
        part = with_stand_ins(self._recipe[self.dest], self.context)
        rows = [NewRow(name, stored_items.to_data(item)) for name, item in zip(row_names(part), part, strict=True)]
        self.transition = self.subjects.journal.begin(
            subject.id,
            leaves=subject.state,
            reaches=self.dest,
            direction="forward",
            method=method.name,
            rows=rows,
            plan_hash=self.subjects.plan.hash,
            found=asdict(inventory) if inventory else {},
            guarantee=asdict(method.guarantee),
            recipe=self.subjects.next_rollback_recipe(subject, inventory).data(),
        )
        switches = any(map(is_switchover, rows)) and subject.method != ADOPTED  # the users of an adopted app are on Talos already
        self.execution.say_begin(self.transition, switchover=switches and self.subjects.announces_switchover(subject))


@dataclass
class Resume(_Forward):
    """An interrupted transition. It continues with its recorded rows, which a change of the plan does not affect.

    Until its downtime begins, the window and the checks are checked again, and the recorded `Confirm` asks the operator again.
    """

    trigger = RESUME
    transition: Transition
    rows: list[Row]

    def __post_init__(self) -> None:
        super().__post_init__()
        self._recorded = [(row, stored_items.from_data(row.item)) for row in self.rows]
        confirmed = max((row.n for row, item in self._recorded if isinstance(item, items.Confirm)), default=-1)
        self._downtime_began = any(row.attempt for row in self.rows if row.n > confirmed)
        self.context = self.subjects.context(self.subject, self.transition)

    def operator_can_answer(self) -> None:
        self.preconditions.refuse_without_operator(self.subject, self.dest, [item for row, item in self._recorded if row.done_at is None])

    def window_is_open(self) -> None:
        if not self._downtime_began:
            super().window_is_open()

    def applicable_checks(self) -> list[CheckDefinition]:
        """Without the transition's own checks, because they can wait for what it has begun, such as a backup."""
        own = {id_ for _, item in self._recorded for id_ in checks_of(item)}
        return [] if self._downtime_began else [check for check in super().applicable_checks() if check.id not in own]

    def no_guard_blocks(self) -> bool:
        self.check_records = [replace(record, transition=self.transition.id) for record in self.check_records]
        return super().no_guard_blocks()


# ---- Runs the rules of a subject's next transition without firing its trigger, for `migrate preflight`.


def rules_ahead(subjects: Subjects, subject: Subject) -> dict[str, MigrateError | None]:
    """The refusal of each rule by its name, or None if it passes. Without the rules about questions, which depend on how `advance` is called."""
    life = subjects.lifecycle(subject)
    arrow = life.arrow(ADVANCE, subject.state, life.next(subject.state) or subject.state)
    if arrow is None:
        return {}
    is_interrupted = subjects.journal.open_transition(subject.id) is not None
    execution = Execution(subjects, Preconditions(subjects, lambda _: None), lambda _: None, lambda: False)
    model = Advance(life, subject, arrow.dest, execution, _raise, arrow.dest)
    results: dict[str, MigrateError | None] = {}
    for rule in arrow.rules if not is_interrupted else ():  # an interrupted transition has passed them
        if not rule.asks:
            model.run_rule(rule)
            results[rule.name] = model.refusals.pop() if model.refusals else None
    return results


def _raise(transition: Transition, subject: Subject, error: MigrateError) -> NoReturn:
    raise error
