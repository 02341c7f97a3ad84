"""What the rules on the arrows refuse and ask (`triggers/`). Some of it is checked again before a downtime, or once for a whole phase."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import takewhile

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Blocked, OutsideWindow, Refused, Usage
from portkey_migrate.core.items import Confirm, Item, Question, Recipe
from portkey_migrate.core.model import Inventory
from portkey_migrate.core.model.tasks import ADOPTED, method_text
from portkey_migrate.core.plan.times import next_opening
from portkey_migrate.core.recipes import Method
from portkey_migrate.core.text import MINUTE, duration
from portkey_migrate.journal.rows import Subject
from portkey_migrate.moves import kinds, registry
from portkey_migrate.moves.engine.hooks import EventHandler
from portkey_migrate.moves.engine.questions import fill_in
from portkey_migrate.moves.engine.subjects import Subjects
from portkey_migrate.moves.engine.unfinished import unfinished
from portkey_migrate.moves.engine.waiting import check_until
from portkey_migrate.moves.rollback import written
from portkey_migrate.moves.rollback.question import data_loss_warning, data_lost_with_vm, lost_writes_warning, rollback_question
from portkey_migrate.moves.rollback.undos import deleted_objects
from portkey_migrate.moves.rollback.without_talos import rows_to_complete

LEASE_TIMEOUT = 25.0  # seconds for a check that waits for a node to renew its Lease, which it does every 10 s


@dataclass
class Preconditions:
    """What the plan and the journal decide: gates, needs, soaks, windows, and whether an operator can answer."""

    subjects: Subjects
    say: EventHandler
    rehearsal: bool = False  # in the lab, `--to` may name any state
    _moving: set[str] = field(default_factory=set)  # subjects that this command is moving

    @contextmanager
    def moving(self, id_: str) -> Iterator[None]:
        """Marks a subject as moved by this command, so that subjects moved in parallel do not wait for each other."""
        self._moving.add(id_)
        try:
            yield
        finally:
            self._moving.discard(id_)

    def refuse_invalid_goal(self, subject: Subject, to: str | None) -> None:
        """Refuses a `--to` that is not a gate of the subject."""
        if to is None:
            return
        life = self.subjects.full_lifecycle(subject)
        if to not in life.states:
            raise Usage(f"{to!r} is not a state of {subject.kind}", hint=f"migrate graph {subject.kind}")
        if to in life.one_way:
            raise Usage(f"`advance` does not lead to {to}", hint=f"migrate finish | migrate forget {subject.id}")
        if to not in life.gates and not self.rehearsal:
            raise Usage(
                f"--to must be one of {', '.join(life.gates)}. Only a rehearsal can stop at {to}, which is between two of them",
                hint=f"migrate advance {subject.id}",
            )
        if to not in self.subjects.lifecycle(subject).states:
            raise Usage(f"method {subject.method} has no state {to}", hint=f"migrate graph {subject.id}")

    def report_changed_method(self, subject: Subject) -> None:
        """A method that was changed in the plan takes effect when the subject is back at its first state. Until then the operator is told."""
        plan, recorded = self.subjects.plan, method_text(subject.method, self.subjects.strategy(subject))
        planned = method_text(plan.method_of(subject.id), plan.strategy_of(subject.id))
        if planned not in ("", recorded) and subject.method != ADOPTED:
            self.say({"event": "method", "subject": subject.id, "in_plan": planned, "recorded": recorded})

    def refuse_while_others_unfinished(self, subject: Subject, goal: str = "") -> None:
        """Refuses to advance while users of another app are down, and to begin a cutover while any other move is unfinished."""
        moves = unfinished(self.subjects)
        other_moves = [move for move in moves if move.subject.id not in self._moving]
        down = any(move.subject.id == subject.id and move.down_since for move in moves)
        life = self.subjects.full_lifecycle(subject)
        begins_cutover = bool(goal) and not life.is_past_prepared(subject.state) and life.is_past_prepared(goal)
        if other_moves and not down and (other_moves[0].down_since or begins_cutover):
            raise other_moves[0].refusal_for(subject.id)
        machine = next((move for move in other_moves if kinds.by_name(move.subject.kind).changes_machines), None)
        if machine is not None and kinds.by_name(subject.kind).changes_machines:
            raise Refused(
                f"{machine.subject.id} is {machine.subject.state}, and machines are converted one after the other",
                hint=f"migrate advance {machine.subject.id}",
            )

    def refuse_incomplete_rollback(self, subject: Subject) -> None:
        if rows_to_complete(self.subjects.journal, subject.id):
            what = f"{subject.id} was rolled back while Talos was off, and that is not complete there"
            raise Refused(what, hint=f"migrate rollback {subject.id}")

    def refuse_unmet_needs(self, subject: Subject) -> None:
        for need in self.subjects.entry(subject).needs:
            if not self.subjects.reached(need.subject, need.state):
                state = self.subjects.find(need.subject).state
                raise Refused(f"{subject.id} needs {need.subject} {need.state}; it is {state}", hint=f"migrate advance {need.subject}")

    def refuse_during_soak(self, subject: Subject) -> None:
        if self.subjects.soaks(subject) and subject.soak_until is not None:
            left = (subject.soak_until - self.subjects.ports.clock.now()).total_seconds()
            raise Refused(
                f"{subject.id} soaks until {subject.soak_until:%Y-%m-%d %H:%M} UTC ({duration(left, smallest=MINUTE)} left)",
                hint="migrate status",
                check="soak-is-over",
                until=subject.soak_until,
            )

    def refuse_outage(self, subject: Subject, method: Method, to_state: str) -> None:
        """Refuses a transition that begins an outage outside of the window. Never during an outage, and never for a rollback."""
        self._refuse_outage_without_question(subject, method, to_state)
        if to_state not in method.outage_states[:1] or (method.outage_task and self.subjects.others_have_stopped(subject)):
            return
        self.refuse_removed(subject)
        window, timezone = self.subjects.entry(subject).window, self.subjects.plan.timezone
        when = next_opening(window, timezone, self.subjects.ports.clock.now()) if window else None
        if window and when is not None:
            raise OutsideWindow(
                f"{subject.id} may only move {window.text} ({timezone}). The window opens {when:%a %Y-%m-%d %H:%M}",
                hint=f"migrate advance {subject.id}",
                opens=when,
            )

    def _refuse_outage_without_question(self, subject: Subject, method: Method, to_state: str) -> None:
        """Refuses to stop an app that stays down until all others have moved, before the operator has agreed to that."""
        if not method.outage_task or to_state not in method.outage_states[:1]:
            return
        task = self.subjects.find(method.outage_task)
        if task.state == self.subjects.full_lifecycle(task).first:
            raise Refused(f"{subject.id} stops together with all other apps, and {task.id} asks before that", hint=f"migrate advance {task.id}")

    def refuse_move_without_operator(self, subject: Subject, inventory: Inventory | None, recipe: Recipe, states: Sequence[str]) -> None:
        """Also if nobody could answer what an automatic rollback asks, such as whether a device is back."""
        method, back = self.subjects.method(subject), self.subjects.full_lifecycle(subject).rollback_state
        can_be_down = not {*states}.isdisjoint(method.outage_states)
        rollback = method.back(self.subjects.entry(subject), inventory)[back] if can_be_down else ()
        ahead = [item for state in states for item in recipe[state]]
        self.refuse_without_operator(subject, states[-1], [*ahead, *(item for item in rollback if isinstance(item, Question))])

    def refuse_without_operator(self, subject: Subject, goal: str, ahead: Sequence[Item], verb: str = "advance") -> None:
        """Refuses a move that will ask the operator if nobody can answer."""
        operator, plan, command = self.subjects.ports.operator, self.subjects.plan.name, f"migrate {verb} {subject.id}"
        for item in ahead:
            match item:
                case Question() if not operator.can_answer(severe=True):
                    need, hint = "an answer that `-y` cannot give", f"{command} (on a terminal)"
                case Confirm() if not operator.can_answer(severe=item.typed, name=plan):
                    need, hint = "a confirmation", f"{command} --confirm {plan}" if item.typed else f"{command} -y"
                case _:
                    continue
            question = item.question
            if isinstance(item, Confirm):
                question = fill_in(question, self.subjects.journal.transitions(subject.id), self.subjects.method(subject))
            raise Usage(f"{subject.id}: the move to {goal} needs {need}, and there is no terminal to ask on", why=question, hint=hint)

    def refuse_unready_source(self, subject: Subject, context: Context) -> str:
        """Refuses a rollback if K3s cannot take the app back. Returns what was checked."""
        result = registry.check_by_id("rollback-is-possible").run(context.refresh())
        if not result.passes:
            what, hint = f"rollback-is-possible: {result.message}", f"migrate preflight {subject.id}"
            raise Blocked(what, why=result.fix, hint=hint, check="rollback-is-possible", result=result)
        return result.message

    def ask(self, question: str, command: str, *, typed: bool = False, otherwise: str = "migrate status") -> None:
        """Raises an error if the answer is not yes. `typed`: data can be lost, so `-y` is not enough."""
        operator, plan = self.subjects.ports.operator, self.subjects.plan.name
        if not operator.can_answer(severe=typed, name=plan):
            raise Usage(f"there is no terminal to ask on: {question}", hint=f"{command} --confirm {plan}" if typed else f"{command} -y")
        if not (operator.confirm_typed(question, plan) if typed else operator.confirm(question)):
            raise Refused("the answer was no", hint=otherwise)

    def ask_before_rollback_of_machine(self, subject: Subject, method: Method) -> None:
        lost = data_lost_with_vm(self.subjects.context(subject))
        warning = " ".join(filter(None, (lost_writes_warning(self.subjects), f"Warning: {lost}." if lost else "")))
        self.ask(f"{warning} {subject.id}: {method.words['back']}. Continue?".lstrip(), f"migrate rollback {subject.id}", typed=bool(warning))

    def ask_before_rollback(self, subject: Subject, method: Method, to_state: str, context: Context, possible: str) -> None:
        """Raises an error if the answer is not yes. `possible`: what the check `rollback-is-possible` has found."""
        transitions, started_rows = self.subjects.journal.transitions(subject.id), self.subjects.started_rows(subject, to_state)
        warning, command = data_loss_warning(subject, context, self.subjects), f"migrate rollback {subject.id}"
        amount = self._measure_written(subject, context)
        question = " ".join(filter(None, (warning, rollback_question(subject, amount, transitions, started_rows, method, possible))))
        self.ask(question, command, typed=bool(warning), otherwise=command)

    def _measure_written(self, subject: Subject, context: Context) -> str:
        """How much was written since the switchover. It is also recorded for `migrate status`. "": the app has no data."""
        measured = written.measure(self.subjects, subject, context)
        if measured is None:
            return ""
        self.subjects.journal.record_checks([measured])
        self.subjects.journal.flush()
        return measured.result.message

    def refuse_unsafe_rollback(self, subject: Subject, id_: str, context: Context, to: str = "") -> None:
        """Refuses a rollback if this check of it does not pass. `to`: the state that the command has to name."""
        result = check_until(context, id_, LEASE_TIMEOUT)
        if not result.passes:
            command = f"migrate rollback {subject.id} --to {to}" if to else f"migrate rollback {subject.id}"
            hint = f"{command} (when this check passes)"
            raise Blocked(f"{id_}: {result.message}", why=result.fix, hint=hint, check=id_, result=result)

    def refuse_step_without_undo(self, subject: Subject, to_state: str) -> None:
        if final := self.subjects.step_without_undo(subject, to_state):
            raise Refused(f"{subject.id} cannot be rolled back to {to_state}: {final} has no undo", hint=f"migrate advance {subject.id}")

    def refuse_while_needed(self, subject: Subject, *, talos_is_off: bool = False) -> None:
        """Refuses the rollback of a subject that others need.

        While Talos is off, the others cannot return to their first state. Then it is enough that they are back on K3s.
        """
        dependents = [app for app in self.subjects.journal.subjects() if self.subjects.needs(app, subject.id)]
        if talos_is_off:
            dependents = [app for app in dependents if (life := self.subjects.full_lifecycle(app)).prepared and life.is_past_prepared(app.state)]
        if dependents:
            needing, first = dependents[0].id, self.subjects.full_lifecycle(dependents[0]).first
            raise Refused(
                f"{subject.id} cannot be rolled back while other apps need it: {', '.join(f'{app.id} ({app.state})' for app in dependents)}",
                hint=f"migrate rollback {needing}" if talos_is_off else f"migrate rollback {needing} --to {first}",
            )

    def refuse_deleted_objects(self, subject: Subject) -> None:
        """Refuses a move whose objects the last rollback did not find on Talos. It would fail only in its downtime."""
        life, journal = self.subjects.full_lifecycle(subject), self.subjects.journal
        if subject.state != life.prepared:
            return
        rollbacks = takewhile(lambda transition: transition.reaches == life.prepared, reversed(journal.transitions(subject.id)))
        deleted = [ref for transition in rollbacks for ref in deleted_objects(journal.rows(transition.id))]
        if missing := [str(ref) for ref in deleted if self.subjects.connect()[0][ref.system].read(ref).object is None]:
            raise Refused(
                f"{subject.id} has to be prepared again: Talos lacks {', '.join(missing)}", hint=f"migrate rollback {subject.id} --to {life.first}"
            )

    def refuse_removed(self, subject: Subject) -> None:
        """Refuses to start a move of a subject that was removed from the plan. An unfinished one is completed."""
        if subject.id not in self.subjects.plan.subjects():
            first = self.subjects.full_lifecycle(subject).first
            raise Refused(f"{subject.id} is no longer in the plan and cannot advance", hint=f"migrate rollback {subject.id} --to {first}")
