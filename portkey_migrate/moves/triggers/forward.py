"""The triggers that move an app, a node or a task forward: `advance`, and `resume` for an interrupted transition."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property, partial
from itertools import takewhile
from typing import NoReturn

from portkey_migrate.core import items
from portkey_migrate.core.checks import CheckDefinition
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError, OutsideWindow, Refused, Unreachable
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model.tasks import ADOPTED
from portkey_migrate.core.plan.times import next_opening
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.text import MINUTE, duration
from portkey_migrate.journal.rows import CheckRecord, NewRow, Row, Subject, Transition
from portkey_migrate.moves import kinds
from portkey_migrate.moves.engine.execution import STEP_FAILURES, Execution
from portkey_migrate.moves.questions.questions import refuse_without_operator
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.recorded.rollback_rows import is_switchover
from portkey_migrate.moves.recorded.stored_recipes import row_names
from portkey_migrate.moves.rollback.undos import deleted_objects
from portkey_migrate.moves.rollback.without_talos import rows_to_complete
from portkey_migrate.moves.state_machines.lifecycle import ADVANCE, RESUME
from portkey_migrate.moves.subjects.entry_checks import checks_of, failure_of, run_check
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.triggers.model import Model
from portkey_migrate.moves.triggers.rule import Rule, rule_of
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
        self.subjects = self.execution.subjects
        self.method = self.subjects.method(self.subject)

    @cached_property
    def context(self) -> Context:
        """Connects to the clusters, so no rule of the plan uses it."""
        context = self.subjects.context(self.subject)
        if self.method.follows_k3s and self.subject.state != self.life.first:
            context.subject_inventory = context.migration.discover()
        return context

    # ---- guards ----

    @Rule("window-is-open", "A downtime begins inside its window. If all apps stop together, the operator has agreed to that")
    def window_is_open(self) -> None:
        refuse_outside_window(self.subjects, self.subject, self.method, self.dest)

    def applicable_checks(self) -> list[CheckDefinition]:
        return kinds.entry_checks(self.method, self.life, self.dest, self.context)

    @cached_property
    def _checks(self) -> tuple[dict[str, CheckDefinition], datetime]:
        """The checks by id, and the timestamp that they share. They reuse the LIST results of each other and of the discovery before them."""
        return {check.id: check for check in self.applicable_checks()}, self.context.now()

    def run_check(self, id_: str) -> None:
        if self.refusals:
            self._leaves_out_checks = True
            return
        applicable, now = self._checks
        try:
            if id_ in applicable:
                self.check_records.append(run_check(self.context, self.subject.id, applicable[id_], now, self.execution.say))
        except (Refused, Unreachable) as refusal:  # a cluster cannot be read, so the other checks would only wait for it
            self.refusals.append(refusal)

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
            self.execution.say({"event": "note", "text": f"{which} did not run. To run them: migrate preflight {arguments(self.subject.id)}"})

    # ---- the transition ----

    def act(self) -> None:
        try:
            self.execution.run(self.transition, self.subject, self.context, partial(refuse_outside_window, self.subjects, self.subject, self.method))
        except STEP_FAILURES as error:
            self.fail(self.transition, self.subject, error)

    def commit(self) -> None:
        life, method, gate, until = self.life, self.method, "", None
        if self.state in life.soaks:
            gate, until = "soak", self.subjects.ports.clock.now() + timedelta(seconds=self.subjects.entry(self.subject).soak)
        elif self.state in life.gates:
            gate = "operator" if self.state == life.prepared else "expires" if method.ages else ""
        self.subjects.journal.end_transition(self.transition.id, state=self.state, outcome="done", gate=gate, soak_until=until)
        if life.rests(self.state):  # between two gates the latest rollback runbook is still correct
            self.execution.write_runbook(self.subject, method)
        self.execution.say_about(self.transition, {"event": "state", "subject": self.subject.id, "state": self.state})


@dataclass
class Advance(_Forward):
    """A new transition to the next state."""

    trigger = ADVANCE
    goal: str  # the state at which the command stops

    @cached_property
    def _recipe(self) -> items.Recipe:
        return self.method.forward(self.subjects.entry(self.subject), self.context.subject_inventory)

    @Rule("is-in-the-plan", "The subject was not removed from the plan")
    def is_in_the_plan(self) -> None:
        _refuse_removed(self.subjects, self.subject)

    @Rule("rollback-is-complete", "No step of an earlier rollback waits for Talos")
    def rollback_is_complete(self) -> None:
        refuse_incomplete_rollback(self.subjects, self.subject)

    @Rule("prepared-objects-exist", "Talos has the objects that the last rollback did not find there")
    def prepared_objects_exist(self) -> None:
        """Without them, the move would fail only in its downtime."""
        life, journal = self.subjects.full_lifecycle(self.subject), self.subjects.journal
        if self.subject.state != life.prepared:
            return
        rollbacks = takewhile(lambda transition: transition.reaches == life.prepared, reversed(journal.transitions(self.subject.id)))
        deleted = [ref for transition in rollbacks for ref in deleted_objects(journal.rows(transition.id))]
        if missing := [str(ref) for ref in deleted if self.subjects.connect()[0][ref.system].read(ref).object is None]:
            raise Refused(
                f"{self.subject.id} has to be prepared again: Talos lacks {', '.join(missing)}",
                hint=f"migrate rollback {arguments(self.subject.id)} --to {life.first}",
            )

    @Rule("needs-are-met", "Each subject under `needs:` has reached its state")
    def needs_are_met(self) -> None:
        for need in self.subjects.entry(self.subject).needs:
            if not self.subjects.reached(need.subject, need.state):
                state = self.subjects.find(need.subject).state
                raise Refused(
                    f"{self.subject.id} needs {need.subject} {need.state}; it is {state}", hint=f"migrate advance {arguments(need.subject)}"
                )

    @Rule("soak-is-over", "The soak time has passed")
    def soak_is_over(self) -> None:
        if self.subjects.soaks(self.subject) and self.subject.soak_until is not None:
            seconds = (self.subject.soak_until - self.subjects.ports.clock.now()).total_seconds()
            left = duration(seconds, smallest=MINUTE if seconds > MINUTE else 1)
            raise Refused(
                f"{self.subject.id} soaks until {self.subject.soak_until:%Y-%m-%d %H:%M} UTC ({left} left)",
                hint="migrate status",
                check="soak-is-over",
                until=self.subject.soak_until,
            )

    @Rule("operator-can-answer", "A terminal, `-y` or `--confirm` can answer each question that lies ahead", only_if_clear=True, asks=True)
    def operator_can_answer(self) -> None:
        states = list(self._recipe)
        ahead = states[states.index(self.dest) : states.index(self.goal) + 1]
        asked = [item for state in ahead for item in self._recipe[state]]
        if not {*ahead}.isdisjoint(self.method.outage_states):
            # An automatic rollback can ask too, for example whether a device is back.
            rollback = self.method.back(self.subjects.entry(self.subject), self.context.subject_inventory)
            asked += [item for item in rollback[self.life.rollback_state] if isinstance(item, items.Question)]
        refuse_without_operator(self.subjects, self.subject, self.goal, asked)

    def _reason(self) -> dict[str, int | str]:
        """Further arguments of `Journal.begin`. The next state needs none."""
        return {}

    def record(self) -> None:
        subject, method, inventory = self.subject, self.method, self.context.subject_inventory
        part = with_stand_ins(self._recipe[self.dest], self.context)
        rows = [NewRow(name, stored_items.to_data(item)) for name, item in zip(row_names(part), part, strict=True)]
        recipe = self.subjects.next_rollback_recipe(subject, inventory).data()
        self.transition = self.execution.begin(
            subject, method, inventory, reaches=self.dest, direction="forward", rows=rows, recipe=recipe, **self._reason()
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

    def run_rule(self, name: str) -> None:
        """A rule runs again only if this class has a body for it. The transition has passed the others on its arrow."""
        if name in self.rules:
            super().run_rule(name)

    @rule_of(Advance.operator_can_answer)
    def operator_can_answer(self) -> None:
        refuse_without_operator(self.subjects, self.subject, self.dest, [item for row, item in self._recorded if row.done_at is None])

    @rule_of(_Forward.window_is_open)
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


# ---- shared with other triggers, and with the confirmation of a downtime ----


def refuse_outside_window(subjects: Subjects, subject: Subject, method: Method, to_state: str) -> None:
    """Refuses a transition that begins an outage outside of the window. Never during an outage, and never for a rollback."""
    if to_state not in method.outage_states[:1]:
        return
    if method.outage_task:  # the app stays down until all others have moved, so the operator has to agree first
        task = subjects.find(method.outage_task)
        if task.state == subjects.full_lifecycle(task).first:
            raise Refused(
                f"{subject.id} stops together with all other apps, and {task.id} asks before that", hint=f"migrate advance {arguments(task.id)}"
            )
        if subjects.others_have_stopped(subject):
            return
    _refuse_removed(subjects, subject)
    window, timezone = subjects.entry(subject).window, subjects.plan.timezone
    when = next_opening(window, timezone, subjects.ports.clock.now()) if window else None
    if window and when is not None:
        raise OutsideWindow(
            f"{subject.id} may only move {window.text} ({timezone}). The window opens {when:%a %Y-%m-%d %H:%M}",
            hint=f"migrate advance {arguments(subject.id)}",
            until=when,
        )


def _refuse_removed(subjects: Subjects, subject: Subject) -> None:
    """Refuses to start a move of a subject that was removed from the plan. An unfinished one is completed."""
    if subject.id not in subjects.plan.subjects():
        first = subjects.full_lifecycle(subject).first
        raise Refused(f"{subject.id} is no longer in the plan and cannot advance", hint=f"migrate rollback {arguments(subject.id)} --to {first}")


def refuse_incomplete_rollback(subjects: Subjects, subject: Subject) -> None:
    if rows_to_complete(subjects.journal, subject.id):
        what = f"{subject.id} was rolled back while Talos was off, and that is not complete there"
        raise Refused(what, hint=f"migrate rollback {arguments(subject.id)}")


# ---- the rules alone, for `migrate preflight` ----


def rules_ahead(subjects: Subjects, subject: Subject) -> dict[str, MigrateError | None]:
    """The refusal of each rule by its name, or None if it passes. Without the rules about questions, which depend on how `advance` is called."""
    life = subjects.lifecycle(subject)
    arrow = life.arrow(ADVANCE, subject.state, life.next(subject.state) or subject.state)
    if arrow is None or subjects.journal.open_transition(subject.id) is not None:  # an interrupted transition has passed them
        return {}
    execution = Execution(subjects, lambda _: None, lambda: False)
    model = Advance(life, subject, arrow.dest, execution, never_fails, arrow.dest)
    results: dict[str, MigrateError | None] = {}
    for name in arrow.rules:
        rule, _ = model.rules[name]
        if not rule.asks:
            model.run_rule(name)
            results[name] = model.refusals.pop() if model.refusals else None
    return results


def never_fails(*arguments: object) -> NoReturn:
    raise MigrateError("a step has failed in a transition that sends none")
