"""Decides when a copy of the journal is stored outside this computer (docs/decisions/0112).

No step is sent before a copy has either its attempt, or a forecast of exactly its change. There are two exceptions, which a restore finds in the
clusters (`catch_up.py`): the steps in the downtime of one app, whose forecast is stored when the operator confirms it, and rollbacks.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Protocol

from portkey_migrate.core.cluster.names import has_annotations
from portkey_migrate.core.errors import Refused, Unreachable
from portkey_migrate.journal import outages
from portkey_migrate.moves import kinds_init
from portkey_migrate.moves.lost_computer.engine_forecast import forecast

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from portkey_migrate.core.cluster.context import Context
    from portkey_migrate.journal.journal_forecasts import Expected
    from portkey_migrate.journal.rows import Row, Transition
    from portkey_migrate.moves.engine.subjects import Subjects


class CopyStore(Protocol):
    def is_set_up(self) -> bool:
        """Whether copies can be made. It warns once if not."""
        ...

    def store(self, subject_id: str) -> bool:
        """Stores the journal as it is now. False: no place has taken it, and the operator was warned."""
        ...


@dataclass
class WriteAhead:
    """Stores the copies of one command. A copy that cannot be stored never stops a move."""

    subjects: Subjects
    copies: CopyStore
    _stored: dict[int, Mapping[str, Expected]] = field(default_factory=dict)  # by transition: its forecast in the latest copy
    _arrived: set[str] = field(default_factory=set)  # subjects that have come to a gate, and have no forecast from there

    def before_attempt(self, transition: Transition, row: Row, context: Context) -> None:
        """Called when the journal has the attempt, and before it is sent."""
        if transition.direction == "back" or row.attempt > 1 or not self.copies.is_set_up():
            return
        expected, change = self._stored.get(transition.id, {}).get(row.name), row.change
        # A deletion without an undo leaves nothing to know, and is simply repeated. The end of a migration has hundreds.
        is_repeatable = transition.id in self._stored and change is not None and has_annotations(change.ref) and change.after is None and not row.undo
        if not is_repeatable and (expected is None or not expected.is_like(row)):
            self.store(transition, context)

    def store(self, transition: Transition, context: Context) -> None:
        """Stores a copy with a new forecast, unless that would lengthen the downtime of this app."""
        if transition.direction == "back" or not self.copies.is_set_up() or self._is_down(transition.subject):
            return
        steps = self._record_forecast(transition.subject, context).get(transition.reaches, {})
        self._stored[transition.id] = steps if self.copies.store(transition.subject) else {}

    def on_event(self, event: Mapping[str, Any]) -> None:
        """Stores a copy at each gate. That of a rollback waits for the end of the command, because other apps may be down."""
        if event["event"] != "state":
            return
        subject = self.subjects.find(event["subject"])
        if self.subjects.full_lifecycle(subject).rests(subject.state):
            self._arrived.add(subject.id)
            if event.get("direction") != "back" and kinds_init.by_name(subject.kind).has_steps and self.copies.is_set_up():
                self.renew_forecasts([subject.id])
                self.copies.store(subject.id)

    def renew_forecasts(self, subject_ids: Iterable[str] | None = None) -> None:
        """For apps that are prepared, so that also a copy which is not renewed has the original values of their next move.

        None: for those that this command has rolled back.
        """
        for id_ in sorted(self._arrived if subject_ids is None else subject_ids):
            self._arrived.discard(id_)
            subject = self.subjects.find(id_)
            if subject.state == self.subjects.full_lifecycle(subject).prepared and self.subjects.journal.open_transition(id_) is None:
                with suppress(Refused, Unreachable):
                    self._record_forecast(id_, self.subjects.context(subject))

    def _is_down(self, id_: str) -> bool:
        """If everything moves at once, all apps are down for hours, and the only copies of that time are made in it."""
        return outages.is_down(self.subjects.journal.transitions(id_)) and not self.subjects.method(self.subjects.find(id_)).outage_task

    def _record_forecast(self, id_: str, context: Context) -> Mapping[str, Mapping[str, Expected]]:
        subject = self.subjects.find(id_)
        life = self.subjects.full_lifecycle(subject)
        is_moving = subject.state == life.prepared or self.subjects.journal.open_transition(id_) is not None
        if not (life.prepared and is_moving) or ("target" in context.systems and "target" not in context.identity):
            return {}
        made = forecast(self.subjects, subject, context)
        self.subjects.journal.record_forecast(id_, made)
        return made.steps
