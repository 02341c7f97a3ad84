"""The triggers of a phase. Its items have their own."""

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import partial

from portkey_migrate.core.errors import Blocked, Refused
from portkey_migrate.core.model import Phase
from portkey_migrate.moves import registry
from portkey_migrate.moves.state_machines.lifecycle import ADVANCE
from portkey_migrate.moves.state_machines.phase import PENDING, SOAKING
from portkey_migrate.moves.state_machines.triggers import ROLLBACK
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.triggers.back import Rollback
from portkey_migrate.moves.triggers.forward import Advance
from portkey_migrate.moves.triggers.model import Model
from portkey_migrate.moves.triggers.rule import OPERATOR_AGREES, Rule, rule_of


@dataclass
class AdvancePhase(Model):
    """A phase opens, begins its soak, or closes."""

    trigger = ADVANCE
    subjects: Subjects
    phase: Phase
    soak_until: datetime | None = field(init=False, default=None)  # set by the commit that begins a soak

    @rule_of(Advance.needs_are_met)
    def needs_are_met(self) -> None:
        for need in self.phase.needs:
            if not self.subjects.reached(need.subject, need.state):
                raise Refused(f"{self.phase.id} needs {need.subject} {need.state}", hint="migrate advance")

    @Rule("done-when-holds", "The checks under `done-when:` of the phase pass")
    def done_when_holds(self) -> None:
        """Passes for a phase that was opened again: later phases have changed what its checks read."""
        if not _begun_phases_that_need(self.subjects, self.phase.id):
            for id_ in self.phase.done_when:
                self.keep_refusal(partial(self._run_done_when, id_))

    def _run_done_when(self, id_: str) -> None:
        result = registry.check_by_id(id_).run(self.subjects.phase_context(self.phase.id).refresh())
        if not result.passes:
            raise Blocked(f"{self.phase.id}: {id_}: {result.message}", why=result.fix, hint="migrate advance", check=id_, result=result)

    @rule_of(Advance.soak_is_over)
    def soak_is_over(self) -> None:
        until = self.subject.soak_until
        if until is not None and self.subjects.ports.clock.now() < until:
            raise Refused(f"{self.phase.id} soaks until {until:%Y-%m-%d %H:%M} UTC", hint="migrate status")

    def commit(self) -> None:
        if self.state == SOAKING and self.phase.soak:
            self.soak_until = self.subjects.ports.clock.now() + timedelta(seconds=self.phase.soak)
        self.subjects.journal.set_state(self.subject.id, self.state, gate="soak" if self.soak_until else "", soak_until=self.soak_until)


@dataclass
class RollBackPhase(Model):
    """Everything that a phase has moved is rolled back."""

    trigger = ROLLBACK
    subjects: Subjects
    confirm: Callable[[], None]  # asks once for all items
    roll_back_items: Callable[[], list[str]]
    lines: list[str] = field(init=False, default_factory=list)  # the results of the items

    @rule_of(Rollback.nobody_needs_it)
    def nobody_needs_it(self) -> None:
        if later := _begun_phases_that_need(self.subjects, self.subject.id):
            raise Refused(f"{self.subject.id} cannot be rolled back while {later[0].id} needs it", hint=f"migrate rollback phase {later[0].name}")

    @OPERATOR_AGREES
    def operator_agrees(self) -> None:
        self.confirm()

    def act(self) -> None:
        self.lines = self.roll_back_items()

    def commit(self) -> None:
        if self.subject.state != self.state:
            self.subjects.journal.set_state(self.subject.id, self.state, direction="back")


def _begun_phases_that_need(subjects: Subjects, id_: str) -> list[Phase]:
    return [phase for phase in subjects.plan.phases if any(need.subject == id_ for need in phase.needs) and subjects.find(phase.id).state != PENDING]
