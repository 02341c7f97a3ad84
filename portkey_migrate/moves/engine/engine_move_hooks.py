"""The hooks of a subject's transition: its runbook, its questions to the operator, and its outage limit."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime
from typing import TYPE_CHECKING

from portkey_migrate.core.model.results import FOR_THE_QUESTION
from portkey_migrate.data.downtime import seconds_until_rollback
from portkey_migrate.moves.engine.engine_estimates import fill_in
from portkey_migrate.moves.engine.hooks import Hooks
from portkey_migrate.moves.rollback.rows import is_switchover
from portkey_migrate.traffic.stand_ins.steps import is_stand_in

if TYPE_CHECKING:
    from portkey_migrate.core.recipes import Method
    from portkey_migrate.journal.rows import Row, Subject, Transition
    from portkey_migrate.moves.engine.subjects import Subjects
    from portkey_migrate.moves.triggers.preconditions import Preconditions

_CONTINUE = " Continue?"


class OutageLimit:
    """When an automatic rollback has to begin, so that the app is not down for longer than the limit in the plan.

    `seconds_left` runs before each wait of an outage, where every query adds downtime. So most is read once, at the start.
    """

    def __init__(self, subjects: Subjects, subject: Subject, method: Method, transition: Transition) -> None:
        self._journal, self._clock, self._subject, self._transition = subjects.journal, subjects.ports.clock, subject, transition
        limit = subjects.entry(subject).outage
        self._until_rollback = seconds_until_rollback(limit, method.rollback_seconds)
        self._switchovers = [row.n for row in self._journal.rows(transition.id) if is_switchover(row)]
        self._down_since: datetime | None = None

    def seconds_left(self) -> float | None:
        """None: the app is not down, or its switchover was attempted."""
        if self._down_since is None:
            open_ = (one.down_from for one in self._journal.transitions(self._subject.id) if one.down_from and not one.down_to)
            self._down_since = next(open_, None)
        if self._down_since is None or any(self._journal.row(self._transition.id, n).attempt for n in self._switchovers):
            return None
        return self._until_rollback - (self._clock.now() - self._down_since).total_seconds()


@dataclass
class MoveHooks(Hooks):
    """The hooks for one transition of a subject."""

    preconditions: Preconditions = field(kw_only=True)
    subject: Subject = field(kw_only=True)
    method: Method = field(kw_only=True)
    transition: Transition = field(kw_only=True)
    write_runbook: Callable[[], None] = field(kw_only=True)
    over_limit_at_start: dict[str, bool] = field(kw_only=True)  # by subject: whether its outage was too long when this command began

    def __post_init__(self) -> None:
        self._has_runbook = False
        subjects = self.preconditions.subjects
        has_limit = bool(subjects.entry(self.subject).outage) and self.has_outage and self.transition.direction == "forward"
        applies = has_limit and not subjects.switchover_attempted(self.subject)
        self._limit = OutageLimit(subjects, self.subject, self.method, self.transition) if applies else None
        # Decided once per command. If the limit is exceeded only later, the move is rolled back.
        if self._limit is not None and self.subject.id not in self.over_limit_at_start:
            left = self._limit.seconds_left()
            self.over_limit_at_start[self.subject.id] = left is not None and left <= 0

    def before_attempt_is_sent(self, row: Row) -> None:
        """A rollback adds nothing to the runbook. Stand-ins are added with the next step, because there can be thousands."""
        if not self._has_runbook or not (self.transition.direction == "back" or is_stand_in(row.item)):
            self.write_runbook()
        self._has_runbook = True

    def before_confirmation(self) -> None:
        self.preconditions.refuse_while_others_unfinished(self.subject)
        self.preconditions.refuse_outage(self.subject, self.method, next(iter(self.method.outage_states), ""))

    def question(self, text: str) -> str:
        journal = self.preconditions.subjects.journal
        question = fill_in(text, journal.transitions(self.subject.id), self.method, [row.result for row in journal.rows(self.transition.id)])
        facts = question.removesuffix(_CONTINUE)
        return " ".join([facts, *self._statements_of_checks()]) + question.removeprefix(facts)

    def _statements_of_checks(self) -> list[str]:
        """They are read from the journal, because a check can have run in an earlier command, while K3s still answered."""
        if self.transition.direction != "forward":
            return []
        journal = self.preconditions.subjects.journal
        results = [*(record.result for record in journal.entry_checks(self.subject.id)), *(row.result for row in journal.rows(self.transition.id))]
        return list(dict.fromkeys(str(result.values[FOR_THE_QUESTION]) for result in results if result and FOR_THE_QUESTION in result.values))

    def seconds_until_rollback(self) -> float | None:
        """None also if the outage was too long before the command began: the operator knows it, so the command continues without a rollback."""
        return self._limit.seconds_left() if self._limit is not None and not self.over_limit_at_start[self.subject.id] else None
