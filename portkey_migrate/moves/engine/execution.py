"""What every trigger with steps uses to act: it runs the recorded rows, and keeps the rollback runbook current."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field, replace
from datetime import datetime
from typing import Any

from portkey_migrate.core import events
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import ExternalChange, NotVerified, OutcomeUnknown, Refused, Unreachable, Usage  # fmt: skip
from portkey_migrate.core.events import Event, EventHandler
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model import Inventory
from portkey_migrate.core.model.relocation import RELOCATE
from portkey_migrate.core.recipes import Method
from portkey_migrate.data.downtime import seconds_until_rollback
from portkey_migrate.journal import outages
from portkey_migrate.journal.expected_downtime import interruption
from portkey_migrate.journal.rows import Row, Subject, Transition
from portkey_migrate.journal.stored_texts import Purpose, parts_of_question
from portkey_migrate.moves import kinds
from portkey_migrate.moves.engine.outage_record import OutageEvents
from portkey_migrate.moves.engine.transition_runner import TransitionRunner
from portkey_migrate.moves.questions.questions import downtimes_of, fill_in
from portkey_migrate.moves.questions.trial_statements import for_the_question
from portkey_migrate.moves.recorded.rollback_rows import is_switchover, rollback_rows
from portkey_migrate.moves.rollback import runbook, undos
from portkey_migrate.moves.rollback.waivers import RollbackNeeds
from portkey_migrate.moves.rollback.without_talos import target_has_ended
from portkey_migrate.moves.run import Hooks, Run, StoresCopies
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.moves.subjects.unfinished import unfinished
from portkey_migrate.systems.local import log
from portkey_migrate.traffic.stand_ins.steps import is_stand_in


@dataclass(kw_only=True)
class MoveHooks(Hooks):
    """The hooks for one transition of a subject.

    They keep its runbook, ask the operator, and watch its outage limit.
    """

    subjects: Subjects
    subject: Subject
    method: Method
    transition: Transition
    write_runbook: Callable[[], None]
    over_limit_at_start: dict[str, bool]  # by subject: whether its outage was too long when this command began

    def __post_init__(self) -> None:
        self._has_runbook = False
        self._down_since: datetime | None = None
        limit, is_forward = self.subjects.entry(self.subject).outage, self.transition.direction == "forward"
        self._has_limit = bool(limit) and self.has_outage and is_forward and not self.subjects.switchover_attempted(self.subject)
        if not self._has_limit:
            return
        # These are read once, because `_seconds_left` runs before each wait of an outage, where every query adds downtime.
        self._until_rollback = seconds_until_rollback(limit, self.method.rollback_seconds)
        self._switchovers = [row.n for row in self.subjects.journal.rows(self.transition.id) if is_switchover(row)]
        # Decided once per command. If the limit is exceeded only later, the move is rolled back.
        if self.subject.id not in self.over_limit_at_start:
            left = self._seconds_left()
            self.over_limit_at_start[self.subject.id] = left is not None and left <= 0

    def before_attempt_is_sent(self, row: Row) -> None:
        """A rollback adds nothing to the runbook. Stand-ins are added with the next step, because there can be thousands."""
        if not self._has_runbook or not (self.transition.direction == "back" or is_stand_in(row.item)):
            self.write_runbook()
        self._has_runbook = True

    def question(self, text: str) -> str:
        question = fill_in(text, downtimes_of(self.subjects, self.subject.id), self.method, self.subjects.plan.connection_wait)
        facts, asking = parts_of_question(question)
        of_trial = for_the_question(self.subjects, self.subject) if self.transition.direction == "forward" else []
        return " ".join([facts, *self._statements_of_checks(), *self._statements_of_apps(), *of_trial]) + asking

    def _statements_of_checks(self) -> list[str]:
        """They are read from the journal, because a check can have run in an earlier command, while K3s still answered."""
        if self.transition.direction != "forward" or self.transition.is_repetition:
            return []
        journal = self.subjects.journal
        results = [*(record.result for record in journal.entry_checks(self.subject.id)), *(row.result for row in journal.rows(self.transition.id))]
        if self.transition.reaches == "detached":
            results = [result for result in results if result and not result.about_the_drain]
        return list(dict.fromkeys(result.for_the_question for result in results if result and result.for_the_question))

    def _statements_of_apps(self) -> list[str]:
        """If everything moves at once, one task asks for all apps."""
        if self.subject.kind != "task" or not self.method.outage_states or self.method.name == RELOCATE:
            return []
        sentences = []
        for app in self.subjects.plan.apps:
            results = (record.result for record in self.subjects.journal.entry_checks(f"app/{app}"))
            sentences += [f"{app}: {result.for_the_question}" for result in results if result.loss or result.for_the_evening]
        return sentences

    def seconds_until_rollback(self) -> float | None:
        """None also if the outage was too long before the command began: the operator knows it, so the command continues without a rollback."""
        return self._seconds_left() if self._has_limit and not self.over_limit_at_start[self.subject.id] else None

    def _seconds_left(self) -> float | None:
        """Until a rollback has to begin that keeps to the limit in the plan. None: the app is not down, or its switchover was attempted."""
        journal = self.subjects.journal
        if self._down_since is None:
            self._down_since = outages.down_since(journal.transitions(self.subject.id))
        if self._down_since is None or any(journal.row(self.transition.id, n).attempt for n in self._switchovers):
            return None
        return self._until_rollback - (self.subjects.ports.clock.now() - self._down_since).total_seconds()


#: The errors with which a step ends its transition.
STEP_FAILURES = (NotVerified, ExternalChange, OutcomeUnknown, Refused, Unreachable, Usage)


@dataclass
class Execution:
    """Runs the transitions of one command."""

    subjects: Subjects
    say: EventHandler
    stopping: Callable[[], bool]  # whether the operator has pressed Ctrl-C
    write_ahead: StoresCopies | None = None
    _over_limit: dict[str, bool] = field(default_factory=dict)  # see MoveHooks.over_limit_at_start
    _moving: set[str] = field(default_factory=set)  # subjects that this command is moving
    _has_run: set[str] = field(default_factory=set)  # those of them for which it has run a transition

    @contextmanager
    def moving(self, id_: str) -> Iterator[None]:
        """Marks a subject as moved by this command, so that subjects moved in parallel do not wait for each other."""
        self._moving.add(id_)
        try:
            yield
        finally:
            self._moving.discard(id_)
            self._has_run.discard(id_)

    def refuse_while_others_unfinished(self, subject: Subject, goal: str = "") -> None:
        """Refuses to advance while users of another app are down, and to begin a cutover while any other move is unfinished, except a commit."""
        moves = unfinished(self.subjects)
        other_moves = [move for move in moves if move.subject.id not in self._moving and move.holds_up(subject)]
        down = outages.is_down(self.subjects.journal.transitions(subject.id))
        life = self.subjects.full_lifecycle(subject)
        begins_cutover = bool(goal) and not life.is_past_prepared(subject.state) and life.is_past_prepared(goal)
        if other_moves and not down and (other_moves[0].down_since or begins_cutover):
            raise other_moves[0].refusal_for(subject.id)
        machine = next((move for move in other_moves if kinds.by_name(move.subject.kind).changes_machines), None)
        if machine is not None and kinds.by_name(subject.kind).changes_machines:
            raise Refused(
                f"{machine.subject.id} is {machine.subject.state}, and nodes are converted one at a time",
                hint=f"migrate advance {arguments(machine.subject.id)}",
            )

    def rollback_needs(self, subject: Subject) -> RollbackNeeds | None:
        """None for a machine, whose rollback does not depend on the cluster that it leaves."""
        if kinds.by_name(subject.kind).changes_machines:
            return None
        latest = next(reversed(self.subjects.journal.transitions(subject.id)), None)
        return RollbackNeeds(self.subjects, self.say, subject, self.subjects.context(subject, latest))

    def begin(self, subject: Subject, method: Method, inventory: Inventory | None, **values: Any) -> Transition:
        """Records a transition of either direction. `values`: the other arguments of `Journal.begin`."""
        values |= {"method": method.name, "guarantee": asdict(method.guarantee), "found": asdict(inventory) if inventory is not None else {}}
        return self.subjects.journal.begin(subject.id, leaves=subject.state, plan_hash=self.subjects.plan.hash, **values)

    def say_begin(self, transition: Transition, *, switchover: bool = False, why: str = "") -> None:
        event: events.Begin = {
            "event": "begin",
            "subject": transition.subject,
            "leaves": transition.leaves,
            "reaches": transition.reaches,
            "direction": transition.direction,
            "switchover": switchover,
            "automatic": transition.by_itself,
        }
        self.say_about(transition, {**event, "why": why} if why else event)

    def say_about(self, transition: Transition, event: Event) -> None:
        """Reports an event before or after the rows of a transition. Its line in the log names the transition."""
        with log.bound(transition=transition.id):
            self.say(event)

    def run(self, transition: Transition, subject: Subject, context: Context, check_window: Callable[[str], None]) -> None:
        """Returns when every row is done. `check_window` gets the first state of the downtime, before the operator confirms it."""
        context.key, context.rolling_back = transition.key, transition.direction == "back"
        method, journal = self.subjects.method(subject), self.subjects.journal
        has_outage = bool(method.outage_states) and transition.purpose is not Purpose.COMPLETES and not outages.is_commit(transition)
        if subject.id not in self._has_run and outages.is_down(journal.transitions(subject.id)):
            journal.record_checks([interruption(transition, context.now())])
        self._has_run.add(subject.id)

        def refuse_downtime() -> None:
            self.refuse_while_others_unfinished(subject)
            check_window(next(iter(method.outage_states), ""))

        hooks = MoveHooks(
            self.stopping,
            has_outage,
            subjects=self.subjects,
            subject=subject,
            method=method,
            transition=transition,
            write_runbook=lambda: self.write_runbook(subject, method),
            before_confirmation=refuse_downtime,
            over_limit_at_start=self._over_limit,
        )
        say = self.say
        if method.outage_states:
            say = OutageEvents(say, self.subjects.ports.clock, journal.transitions(subject.id), self.subjects.entry(subject).outage)
        has_ended, subjects = self._leaves_out_target(transition, subject, context), self.subjects
        run = Run(transition, context, journal, subjects.ports.operator, say, hooks, subjects.shared_steps, subjects.before_change, self.write_ahead)
        with log.bound(transition=transition.id):
            TransitionRunner(run, target_has_ended=has_ended).run_rows()

    def _leaves_out_target(self, transition: Transition, subject: Subject, context: Context) -> bool:
        """Whether a rollback only cleans up after a cluster that has ended. One that returns an app to K3s never leaves out a row by itself."""
        if transition.direction != "back" or kinds.by_name(subject.kind).changes_machines:
            return False
        if transition.purpose is Purpose.COMPLETES:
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
        command = f"migrate rollback {arguments(subject.id)}" + (f" --to {to_state}" if to_state == life.first else "")
        written = [undos.row_for_runbook(self.subjects.journal, row) for row in rows]
        app = self.subjects.plan.apps.get(subject.name) if subject.kind == "app" else None
        page = runbook.Runbook(subject.id, written, changes, self.subjects.connect()[0], self.subjects.inventory(subject), app)
        self.subjects.journal.write_runbook(subject.id, page.text(to_state, command, self.subjects.journal.world))


def resumed_event(transition: Transition, rows: Sequence[Row]) -> events.Resumed:
    """The event for a resumed move: who began it, how far it was, and the step that was interrupted."""
    current = next((row for row in rows if row.done_at is None), None)
    was_attempted = current is not None and current.attempt > 0
    return {
        "event": "resumed",
        "subject": transition.subject,
        "who": transition.who,
        "leaves": transition.leaves,
        "reaches": transition.reaches,
        "begun": transition.begun,
        "step": current.n if current is not None else len(rows),
        "of": len(rows),
        "name": current.name if current is not None else "",
        "sent": current.sent_at if current is not None and was_attempted else None,
        "reply": current.reply if current is not None else "",
        "attempt": current.attempt if current is not None else 0,
    }
