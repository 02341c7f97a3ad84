"""Steps that several apps need, such as the copy of a common Secret: the first app makes the change, and the last one that leaves undoes it.

Everything is decided from the journal, so it is also correct after a kill. An app holds a step from the moment at which its row has a change,
also an empty one, until its rollback has passed the undo of that step. Stand-ins need no such rows: each app holds all of them, from its first
transition until its rollback to the first state begins.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from threading import Lock
from typing import TYPE_CHECKING

from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.relays import BY_RELAYS
from portkey_migrate.core.model.results import CheckResult, Details, skip
from portkey_migrate.core.model.tasks import REFRESH
from portkey_migrate.core.steps import Step
from portkey_migrate.core.text import listed
from portkey_migrate.journal.to_undo import in_effect, transitions_to_undo
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.subjects.waiting import holding
from portkey_migrate.traffic.stand_ins.steps import is_stand_in

if TYPE_CHECKING:
    from portkey_migrate.core.model import Change
    from portkey_migrate.core.ports import Clock
    from portkey_migrate.journal.rows import Row, Subject, Transition
    from portkey_migrate.journal.writer import Journal


@dataclass(frozen=True)
class _LeftOut(Details):
    needed_by: Sequence[str]  # the subjects that still need the change


@dataclass
class SharedSteps:
    """Answers who needs a change, and who has made it. `states_of`: all states of a subject, in order."""

    journal: Journal
    states_of: Callable[[Subject], tuple[str, ...]]
    _locks: dict[Ref, Lock] = field(default_factory=dict)
    _ended_rows: dict[int, list[Row]] = field(default_factory=dict)  # by transition

    def alone_with(self, ref: Ref, clock: Clock) -> AbstractContextManager[None]:
        """Keeps parallel moves away from one object. Otherwise two apps could both create it, or each could leave its undo to the other."""
        return holding(self._locks.setdefault(ref, Lock()), clock)

    def other_users(self, subject_id: str, ref: Ref, step: str = "") -> list[str]:
        """The other subjects of the same kind that hold this step of an object, or any step of it."""
        others = (subject for subject in self._peers(subject_id, [ref]) if subject.id != subject_id and subject.method != REFRESH)
        users = [other.id for other in others if any(_changes(row, ref) and step in ("", row.name) for row in self._held_rows(other))]
        return users or (self._users_of_stand_in(subject_id, ref) if step in ("", MakeNamespace(ref.name).name) else [])

    def stand_ins_to_remove(self, subject: Subject, back_to: str) -> list[Row]:
        """The rows that have created stand-ins and their namespaces, the oldest first, if this rollback takes the last app away from Talos."""
        if back_to != self.states_of(subject)[0] or not self._has_relays(subject) or self._users_of_stand_ins(subject.id):
            return []
        made = self._changes_in_place([other for other in self.journal.subjects() if other.kind == subject.kind or other.method == REFRESH])
        names = {MakeNamespace(row.undo[0].ref.namespace).name for row in made if is_stand_in(row.item)}
        return sorted((row for row in made if is_stand_in(row.item) or row.name in names), key=lambda row: (row.transition, row.n))

    def _users_of_stand_ins(self, subject_id: str) -> list[str]:
        """The other apps that are on Talos, or on their way there."""
        kind, moving = subject_id.partition("/")[0], {move.subject: move for move in self.journal.open_transitions()}
        others = (other for other in self.journal.subjects() if other.kind == kind and other.id != subject_id and self._has_relays(other))
        return [other.id for other in others if (moving[other.id].reaches if other.id in moving else other.state) != self.states_of(other)[0]]

    def _users_of_stand_in(self, subject_id: str, ref: Ref) -> list[str]:
        """The same, if the object is a part of a stand-in, or the namespace of one."""
        users = self._users_of_stand_ins(subject_id)
        parts = {row.undo[0].ref for row in self._changes_in_place(self._peers(subject_id, [ref])) if is_stand_in(row.item)} if users else set()
        return (
            users
            if ref in parts or (ref.kind == "Namespace" and any((part.system, part.namespace) == (ref.system, ref.name) for part in parts))
            else []
        )

    def _has_relays(self, subject: Subject) -> bool:
        """The rollback of a move that an earlier release has begun would not remove stand-ins."""
        return any(move.found.get("traffic") == BY_RELAYS for move in self.journal.transitions(subject.id)[-1:])

    def result_if_needed(self, subject_id: str, step: Step, undo: Change) -> CheckResult | None:
        """The result of an undo that has to be left out. A delete would take the object from every app that has any step on it."""
        users = self.other_users(subject_id, undo.ref, "" if undo.call == "delete" else step.name)
        return skip(f"{undo.ref} stays as it is for {listed(users)}", details=_LeftOut(users)) if users else None

    def rows_of_others(self, subject: Subject, back_to: str) -> dict[str, list[Row]]:
        """By step: the rows of other moves whose undo a rollback to this state takes over, because the subject has found their change in place."""
        moves = transitions_to_undo(self.journal.transitions(subject.id), back_to, self.states_of(subject))
        shared = {row.name: row for move in moves for row in self._rows(move) if row.change is not None and _is_shared(row)}
        own = {move.id for move in moves}
        peers = self._peers(subject.id, [row.change.ref for row in shared.values() if row.change is not None])
        made = [row for row in self._changes_in_place(peers) if row.transition not in own and (not is_stand_in(row.item) or row.name in shared)]
        found = {name: [row for row in made if _is_undo_of(row, held)] for name, held in shared.items()}
        return {name: rows for name, rows in found.items() if rows}

    def _changes_in_place(self, subjects: list[Subject]) -> list[Row]:
        """The rows that have made a shared change and were not undone: their move lasts, or every rollback has left them to another app."""
        made, lasting, is_left = [], set[int](), dict[tuple[int, int], bool]()
        for subject in subjects:
            moves, states = self.journal.transitions(subject.id), self.states_of(subject)
            lasting.update(move.id for move in transitions_to_undo(moves, states[0], states))
            for row in (row for move in in_effect(moves) for row in self._rows(move)):
                if row.undoes is None and row.attempt and row.undo:
                    made.append(row)
                elif row.undoes is not None and row.result is not None:
                    is_left[row.undoes] = is_left.get(row.undoes, True) and _LeftOut.of(row.result) is not None
        return [row for row in made if is_left.get((row.transition, row.n), row.transition in lasting or is_stand_in(row.item)) and _is_shared(row)]

    def _held_rows(self, subject: Subject) -> Iterator[Row]:
        moves, states = self.journal.transitions(subject.id), self.states_of(subject)
        back = self._rows(moves[-1]) if moves and moves[-1].direction == "back" and moves[-1].ended is None else ()
        passed = {row.name.removeprefix("undo-").partition("#")[0] for row in back if row.undoes is not None and row.done_at is not None}
        for move in transitions_to_undo(moves, states[0], states):
            is_being_undone = bool(back) and states.index(move.leaves) >= states.index(moves[-1].reaches)
            begun = (row for row in self._rows(move) if row.change is not None)
            yield from (row for row in begun if not (is_being_undone and (row.name in passed or is_stand_in(row.item))))

    def _peers(self, subject_id: str, refs: Sequence[Ref]) -> list[Subject]:
        """The subjects of this one's kind that may have a step on one of the objects. Reading all others would lengthen a downtime with each app."""
        kind = subject_id.partition("/")[0]
        found = self.journal.subjects_that_may_change(*(ref.name for ref in refs))
        return [subject for subject in found if subject.kind == kind or subject.method == REFRESH]

    def _rows(self, transition: Transition) -> Sequence[Row]:
        if transition.ended is None:
            return self.journal.rows(transition.id)
        if transition.id not in self._ended_rows:
            self._ended_rows[transition.id] = self.journal.rows(transition.id)
        return self._ended_rows[transition.id]


def _is_shared(row: Row) -> bool:
    item = stored_items.from_data(row.item)
    return isinstance(item, Step) and item.sharing.is_with_apps


def _changes(row: Row, ref: Ref) -> bool:
    return row.change is not None and row.change.ref == ref


def _is_undo_of(row: Row, held: Row) -> bool:
    """Whether a row has the undo for a held step: it is the same step, or it has created an object that the held step could have created."""
    if held.change is None or not _changes(row, held.change.ref):
        return False
    step = stored_items.from_data(held.item)
    may_delete = isinstance(step, Step) and "delete" in step.verbs
    return row.name == held.name or (may_delete and any(undo.call == "delete" for undo in row.undo))
