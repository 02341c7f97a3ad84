"""Finds unfinished moves: their command was interrupted, or they are parked for the operator.

They are completed before new moves begin, apps that are down first. Only one command can hold the lock, so any other work would make an outage
longer.
"""

from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING

from portkey_migrate.core.errors import UnfinishedMove
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model.relocation import RELOCATE
from portkey_migrate.core.model.trials import TRIAL
from portkey_migrate.journal import outages
from portkey_migrate.moves import kinds

if TYPE_CHECKING:
    from portkey_migrate.journal.queries import Queries
    from portkey_migrate.journal.rows import Subject, Transition
    from portkey_migrate.moves.subjects.subjects import Subjects


@dataclass(frozen=True)
class Unfinished:
    subject: Subject
    transition: Transition | None  # None: the command was interrupted between two transitions
    down_since: datetime | None  # None: its users are served

    @property
    def is_commit(self) -> bool:
        """Whether only the commit is left. The app can stay so, and no other one waits for it."""
        return self.transition is not None and outages.is_commit(self.transition)

    def holds_up(self, other: Subject) -> bool:
        """Whether another subject may have to wait for it. The parked rollback of a relocation concerns only its own app, and the machines."""
        move = self.transition
        if move is None or (move.method, move.direction, move.outcome) != (RELOCATE, "back", "parked"):
            return not self.is_commit
        return other.id == f"app/{move.found['destination']['app']}" or kinds.by_name(other.kind).changes_machines

    @property
    def description(self) -> str:
        """Where the subject is, for the start of a sentence."""
        if self.down_since is not None:
            return f"{self.subject.id} has been down since {self.down_since:%Y-%m-%d %H:%M:%S} UTC"
        where = f"{self.transition.leaves} -> {self.transition.reaches}" if self.transition is not None else self.subject.state
        return f"the move of {self.subject.id} is unfinished ({where})"

    def refusal_for(self, id_: str) -> UnfinishedMove:
        """The error for another subject that has to wait for this move."""
        parked = self.transition is not None and self.transition.outcome == "parked"
        why = "the command that moved it was interrupted" if self.transition is not None else ""
        if self.transition is not None and parked:
            why = f"it has stopped: {self.transition.error}"
        return UnfinishedMove(
            f"{id_} has to wait: {self.description}", why=why, safe=f"{id_} was not changed.",
            hint=(f"migrate advance {arguments(self.subject.id)}", f"migrate rollback {arguments(self.subject.id)}"),
            names_as_down=self.subject.id if self.down_since else "",
        )  # fmt: skip


def unfinished(subjects: Subjects) -> list[Unfinished]:
    """All unfinished moves, in any phase or in none. Apps that are down come first, the longest first; then the order of the plan."""
    journal = subjects.journal
    transitions = {transition.subject: transition for transition in journal.open_transitions()}
    out = []
    for subject in (subject for subject in journal.subjects() if subject.method != TRIAL):  # nothing waits for a trial
        transition = transitions.get(subject.id)
        is_between_gates = kinds.by_name(subject.kind).has_steps and not subjects.full_lifecycle(subject).rests(subject.state)
        if not is_between_gates and (transition is None or not _changed_something(journal, transition)):
            continue
        out.append(Unfinished(subject, transition, outages.down_since(journal.transitions(subject.id))))
    down = sorted((move for move in out if move.down_since is not None), key=lambda move: str(move.down_since))
    return [*down, *(move for move in out if move.down_since is None)]


def _changed_something(journal: Queries, transition: Transition) -> bool:
    """A forward move changes something with its first attempt. A rollback has something to undo before it."""
    return transition.direction == "back" or any(row.attempt for row in journal.rows(transition.id))
