"""What every trigger with steps uses to act: it runs the recorded rows, and keeps the rollback runbook current."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import ExternalChange, NotVerified, OutcomeUnknown, Refused, Unreachable, Usage  # fmt: skip
from portkey_migrate.core.recipes import Method
from portkey_migrate.journal.rows import Subject, Transition
from portkey_migrate.moves import kinds_init
from portkey_migrate.moves.engine.engine_events import EventHandler
from portkey_migrate.moves.engine.engine_move_hooks import MoveHooks
from portkey_migrate.moves.engine.engine_outage_events import OutageEvents
from portkey_migrate.moves.engine.subjects import Subjects
from portkey_migrate.moves.engine.transition_runner import TransitionRunner
from portkey_migrate.moves.rollback import engine_ownership, runbook
from portkey_migrate.moves.rollback.engine_ended_target import target_has_ended
from portkey_migrate.moves.rollback.rows import rollback_rows
from portkey_migrate.moves.rollback.waivers import RollbackNeeds
from portkey_migrate.moves.rollback.without_talos import COMPLETES
from portkey_migrate.moves.triggers.preconditions import Preconditions
from portkey_migrate.systems.local import log

#: The errors with which a step ends its transition.
STEP_FAILURES = (NotVerified, ExternalChange, OutcomeUnknown, Refused, Unreachable, Usage)


@dataclass
class Execution:
    """Runs the transitions of one command."""

    subjects: Subjects
    preconditions: Preconditions
    say: EventHandler
    stopping: Callable[[], bool]  # whether the operator has pressed Ctrl-C
    _over_limit: dict[str, bool] = field(default_factory=dict)  # see MoveHooks.over_limit_at_start

    def rollback_needs(self, subject: Subject) -> RollbackNeeds | None:
        """None for a machine, whose rollback does not depend on the cluster that it leaves."""
        if kinds_init.by_name(subject.kind).changes_machines:
            return None
        latest = next(reversed(self.subjects.journal.transitions(subject.id)), None)
        return RollbackNeeds(self.preconditions, subject, self.subjects.context(subject, latest))

    def say_begin(self, transition: Transition, *, switchover: bool = False, why: str = "") -> None:
        states = {"leaves": transition.leaves, "reaches": transition.reaches}
        event = {"event": "begin", "subject": transition.subject, **states, "direction": transition.direction}
        self.say_about(transition, {**event, "switchover": switchover, "automatic": transition.by_itself, **({"why": why} if why else {})})

    def say_about(self, transition: Transition, event: Mapping[str, Any]) -> None:
        """Reports an event before or after the rows of a transition. Its line in the log names the transition."""
        with log.bound(transition=transition.id):
            self.say(event)

    def run(self, transition: Transition, subject: Subject, context: Context) -> None:
        """Returns when every row is done."""
        context.key, context.rolling_back = transition.key, transition.direction == "back"
        method, journal = self.subjects.method(subject), self.subjects.journal
        has_outage = bool(method.outage_states) and transition.why != COMPLETES
        hooks = MoveHooks(
            self.stopping,
            has_outage,
            preconditions=self.preconditions,
            subject=subject,
            method=method,
            transition=transition,
            write_runbook=lambda: self.write_runbook(subject, method),
            over_limit_at_start=self._over_limit,
        )
        say = self.say
        if method.outage_states:
            say = OutageEvents(say, self.subjects.ports.clock, journal.transitions(subject.id), self.subjects.entry(subject).outage)
        has_ended = self._leaves_out_target(transition, subject, context)
        with log.bound(transition=transition.id):
            operator, shared_steps = self.subjects.ports.operator, self.subjects.shared_steps
            before_change, write_ahead = self.subjects.before_change, self.subjects.write_ahead
            TransitionRunner(transition, context, journal, operator, say, hooks, has_ended, shared_steps, before_change, write_ahead).run()

    def _leaves_out_target(self, transition: Transition, subject: Subject, context: Context) -> bool:
        """Whether a rollback only cleans up after a cluster that has ended. One that returns an app to K3s never leaves out a row by itself."""
        if transition.direction != "back" or kinds_init.by_name(subject.kind).changes_machines:
            return False
        if transition.why == COMPLETES:
            return not context.has_target or target_has_ended(context)
        return transition.reaches == self.subjects.full_lifecycle(subject).first and target_has_ended(context)

    def write_runbook(self, subject: Subject, method: Method) -> None:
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
        stand_ins = self.subjects.shared_steps.stand_ins_to_remove(subject, to_state)
        rows, _ = rollback_rows(method, self.subjects.entry(subject), self.subjects.inventory(subject), to_state, started_rows, others, stand_ins)
        changes = {row.name: row.change for _, row in started_rows if row.change is not None}
        command = f"migrate rollback {subject.id}" + (f" --to {to_state}" if to_state == life.first else "")
        written = [engine_ownership.row_for_runbook(self.subjects.journal, row) for row in rows]
        page = runbook.text(subject.id, to_state, command, written, changes, self.subjects.connect()[0], self.subjects.journal.world)
        self.subjects.journal.write_runbook(subject.id, page)
