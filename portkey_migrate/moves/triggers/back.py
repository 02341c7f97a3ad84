"""The triggers that roll an app, a node or a task back. They differ in their guards and in the rows that they record."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass, field
from functools import partial
from typing import ClassVar, NoReturn

from portkey_migrate.core.cluster.computed_once import computed_once
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError, Refused
from portkey_migrate.journal.rows import NewRow, Subject, Transition
from portkey_migrate.moves import kinds, stored_items
from portkey_migrate.moves.engine.execution import STEP_FAILURES, Execution
from portkey_migrate.moves.engine.waiting import check_until
from portkey_migrate.moves.rollback.question import data_lost_with_vm
from portkey_migrate.moves.rollback.reopened_phases import reopen
from portkey_migrate.moves.rollback.undos import refuse_rollback_that_skips, rows_of_rollback
from portkey_migrate.moves.rollback.waivers import RollbackNeeds, Waiver
from portkey_migrate.moves.rollback.without_talos import target_has_ended
from portkey_migrate.moves.state_machines.lifecycle import RESUME_ROLLBACK
from portkey_migrate.moves.state_machines.triggers import ABORT, COMPLETE, CONTINUE, ROLLBACK, WAIVE
from portkey_migrate.moves.triggers.model import Model


@dataclass
class _Back(Model):
    by_itself: ClassVar[bool] = False  # no operator has asked for it

    execution: Execution
    fail: Callable[[Transition, Subject, Context, MigrateError], NoReturn]  # parks a rollback in which a step has failed
    why: str
    transition: Transition = field(init=False)

    def __post_init__(self) -> None:
        super().__post_init__()
        self.subjects, self.preconditions = self.execution.subjects, self.execution.preconditions
        self.method = self.subjects.method(self.subject)
        self.to_state = self.dest or self.subject.state

    def rows(self) -> tuple[Sequence[NewRow], int | None]:
        """The rows of the rollback, and the first transition that it undoes."""
        return rows_of_rollback(self.subjects, self.subject, self.to_state)

    def undos_are_known(self) -> None:
        refuse_rollback_that_skips(self.subjects, self.subject, [self.to_state])

    def operator_can_answer(self) -> None:
        self.preconditions.refuse_without_operator(
            self.subject, self.to_state, [stored_items.from_data(row.item) for row in self.rows()[0]], "rollback"
        )

    def report_left_out(self) -> None:
        if self.left_out:
            self.execution.say({"event": "note", "text": f"Not checked for the rollback of {self.subject.id}: {', '.join(self.left_out)}"})

    def record(self) -> None:
        (rows, first), inventory = self.rows(), self.subjects.inventory(self.subject)
        self.transition = self.subjects.journal.begin(
            self.subject.id,
            leaves=self.subject.state,
            reaches=self.to_state,
            direction="back",
            method=self.method.name,
            rows=rows,
            of=first,
            by_itself=self.by_itself,
            plan_hash=self.subjects.plan.hash,
            found=asdict(inventory) if inventory is not None else {},
            guarantee=asdict(self.method.guarantee),
            why=self.why[:500],
        )
        self.execution.say_begin(self.transition, why=self.why)

    def act(self) -> None:
        subject = self.subjects.find(self.subject.id)
        context = self.subjects.context(subject, self.transition)
        try:
            self.execution.run(self.transition, subject, context)
        except STEP_FAILURES as error:
            self.fail(self.transition, subject, context, error)

    def commit(self) -> None:
        gate = "operator" if self.state == self.life.prepared else ""
        self.subjects.journal.end_transition(self.transition.id, state=self.state, outcome="done", gate=gate)
        self.execution.write_runbook(self.subject, self.method)
        self.execution.say_about(self.transition, {"event": "state", "subject": self.subject.id, "state": self.state, "direction": "back"})
        reopen(self.subjects, self.subject.id, self.execution.say)


@dataclass
class Rollback(_Back):
    """A rollback that the operator has requested. Its checks run before it begins: one that stops in the middle can leave an app down."""

    trigger = ROLLBACK
    later_parts: Sequence[str]  # the states to which the same command rolls back afterwards
    _source_is_ready: str = field(init=False, default="")  # what the check `rollback-is-possible` has found

    @computed_once
    def _context(self) -> Context:
        return self.subjects.context(self.subject)

    @computed_once
    def _needs(self) -> RollbackNeeds | None:
        """None if the rollback changes nothing on Talos that it could lack."""
        needs = self.execution.rollback_needs(self.subject) if self.life.prepared else None
        return None if needs is None or needs.has_nothing_on_talos(self.dest) else needs

    def undos_are_known(self) -> None:
        refuse_rollback_that_skips(self.subjects, self.subject, [self.dest, *self.later_parts])

    def talos_can_be_changed(self) -> None:
        if self._needs is not None:
            self._needs.refuse_unmet(self.rows()[0])

    def every_step_has_an_undo(self) -> None:
        self.preconditions.refuse_step_without_undo(self.subject, self.dest)

    def nobody_needs_it(self) -> None:
        self.preconditions.refuse_while_needed(self.subject)

    def rollback_is_safe(self) -> None:
        ids = self.method.rollback_checks
        if self.subjects.switchover_attempted(self.subject):
            self._source_is_ready = self.preconditions.refuse_unready_source(self.subject, self._context)
        elif self.method.outage_states:
            # Each undo step runs these checks again. If all apps move together, the first one says whether K3s runs.
            ids = ids[:1] if self.method.outage_task else ()
        if self.subject.state == self.life.prepared and self.dest == self.life.first:
            self.keep_refusal(partial(self.preconditions.refuse_unsafe_rollback, self.subject, "no-name-needs-talos", self._context, self.dest))
        for id_ in ids:
            self.keep_refusal(partial(self.preconditions.refuse_unsafe_rollback, self.subject, id_, self._context))

    def operator_agrees(self) -> None:
        if self._needs is not None:
            self._needs.confirm_deletion(self.dest)
        if self.subjects.switchover_attempted(self.subject):
            if self.method.outage_states:
                self.preconditions.ask_before_rollback(self.subject, self.method, self.dest, self._context, self._source_is_ready)
        elif kinds.by_name(self.subject.kind).changes_machines:
            self.preconditions.ask_before_rollback_of_machine(self.subject, self.method)


@dataclass
class Abort(_Back):
    """The automatic rollback after a failure."""

    trigger, by_itself = ABORT, True
    failed: Transition | None  # None: an entry check has failed between two gates

    def rollback_is_safe(self) -> None:
        """Ends at the first check that fails, because users may be down, and each can wait for minutes."""
        for id_ in self.method.rollback_checks:
            result = check_until(self.subjects.context(self.subject, self.failed), id_)
            if not result.passes:
                raise Refused(f"an automatic rollback is not safe: {result.message}")

    def vm_holds_no_data(self) -> None:
        if lost := data_lost_with_vm(self.subjects.context(self.subject, self.failed)):
            raise Refused(f"an automatic rollback is not safe: {lost}")


@dataclass
class Continue(_Back):
    """The rest of a rollback that the operator has begun with the runbook."""

    trigger, by_itself = CONTINUE, True


@dataclass
class Waive(_Back):
    """A rollback without Talos, or without the copy back. It replaces a rollback that cannot end."""

    trigger = WAIVE
    needs: RollbackNeeds
    waiver: Waiver
    _waived_rows: Sequence[NewRow] | None = field(init=False, default=None)

    def operator_agrees(self) -> None:
        self._waived_rows = self.needs.waive(self.waiver, super().rows()[0])

    def rows(self) -> tuple[Sequence[NewRow], int | None]:
        rows, first = super().rows()
        return rows if self._waived_rows is None else self._waived_rows, first


@dataclass
class Complete(_Back):
    """The rows that a rollback has postponed while Talos was off."""

    trigger = COMPLETE
    needs: RollbackNeeds
    postponed: Sequence[NewRow]

    def talos_can_be_changed(self) -> None:
        if not target_has_ended(self.needs.context):
            self.needs.refuse_unmet(self.postponed)

    def rows(self) -> tuple[Sequence[NewRow], int | None]:
        return self.postponed, None


@dataclass
class ResumeRollback(_Back):
    """An interrupted or parked rollback."""

    trigger = RESUME_ROLLBACK
    transition: Transition

    def record(self) -> None:
        """The journal has it already."""
