"""Reads the journal for the engine. The writer and read-only commands use the same queries."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any

from portkey_migrate.errors import UnknownName
from portkey_migrate.journal import file, formats
from portkey_migrate.journal.read import reading, reading_as_stored
from portkey_migrate.journal.rows import PINS_USED_BY, CheckRecord, Pin, R, Row, Subject, Transition, columns, select

_NEWEST_RECIPE = 'SELECT recipe FROM transitions JOIN rollback_recipes ON "transition" = id WHERE subject = ? ORDER BY id DESC LIMIT 1'
_WITHOUT_RECIPE = 'SELECT subject FROM transitions LEFT JOIN rollback_recipes ON "transition" = id GROUP BY subject HAVING COUNT(recipe) = 0'


class Queries:
    """The queries. Subclasses provide the connection."""

    def _read(self) -> AbstractContextManager[sqlite3.Connection]:
        raise NotImplementedError

    def _select(self, row: type[R], rest: str = "", *values: Any) -> list[R]:
        with self._read() as db:
            return select(db, row, rest, values)

    def pins(self) -> dict[str, Pin]:
        """By role."""
        return {pin.role: pin for pin in self._select(Pin, "ORDER BY role")}

    def pins_used_by(self) -> str:
        """The first subject that was moved between the pinned clusters, or ""."""
        with self._read() as db:
            cells = db.execute(PINS_USED_BY).fetchone()
            return str(cells[0]) if cells else ""

    def subject(self, id_: str) -> Subject:
        """Raises KeyError if the journal does not contain it."""
        with self._read() as db:
            return subject(db, id_)

    def subjects(self) -> list[Subject]:
        """In the plan's order. Subjects that are no longer in the plan come last."""
        return self._select(Subject, "ORDER BY position < 0, position, kind, name")

    def open_transition(self, subject_id: str) -> Transition | None:
        """The unfinished transition of a subject, also if it is parked."""
        return next(iter(self._select(Transition, "WHERE subject = ? AND ended IS NULL", subject_id)), None)

    def open_transitions(self) -> list[Transition]:
        """All unfinished transitions, also parked ones, the oldest first."""
        return self._select(Transition, "WHERE ended IS NULL ORDER BY id")

    def transitions(self, subject_id: str) -> list[Transition]:
        """Oldest first."""
        return self._select(Transition, "WHERE subject = ? ORDER BY id", subject_id)

    def entry_checks(self, subject_id: str) -> list[CheckRecord]:
        """The newest result of each entry check of a subject."""
        return list({record.check: record for record in self._select(CheckRecord, "WHERE subject = ? ORDER BY rowid", subject_id)}.values())

    def row(self, transition_id: int, n: int) -> Row:
        """Raises KeyError if it does not exist."""
        with self._read() as db:
            return row(db, transition_id, n)

    def rows(self, transition_id: int) -> list[Row]:
        """All rows of a transition, in order."""
        return self._select(Row, 'WHERE "transition" = ? ORDER BY n', transition_id)

    def rollback_recipe(self, subject_id: str) -> str:
        """The newest rollback recipe of a subject, as stored JSON. "" if it has none."""
        with self._read() as db:
            return rollback_recipe(db, subject_id)

    def subjects_without_rollback_recipe(self) -> list[str]:
        """The subjects that were moved only by versions that stored none."""
        with self._read() as db:
            return [subject_id for (subject_id,) in db.execute(_WITHOUT_RECIPE)]

    def started_rows(self, subject_id: str, back_to: str, states: tuple[str, ...]) -> list[tuple[Transition, Row]]:
        """The attempted rows that a rollback to `back_to` has to undo, the oldest first.

        Rows that were already rolled back are not included. `states`: all states of the subject, in order.
        """
        moves = transitions_to_undo(self.transitions(subject_id), back_to, states)
        return [(move, row) for move in moves for row in self.rows(move.id) if row.attempt]


def transitions_to_undo(moves: Iterable[Transition], back_to: str, states: tuple[str, ...]) -> list[Transition]:
    """The forward transitions that a rollback to `back_to` has to undo. `moves`: all of one subject, the oldest first."""
    position = {state: n for n, state in enumerate(states)}
    to_undo: list[Transition] = []
    for move in moves:
        for state in (move.leaves, move.reaches, back_to):
            if state not in position:
                message = f"the journal contains a state {state!r} of {move.subject}, which this version does not know"
                raise UnknownName(message, why=f"it was written by portkey-migrate {move.tool_version}")
        if move.direction == "forward":
            to_undo.append(move)
        elif move.outcome == "done":
            to_undo = [earlier for earlier in to_undo if position[earlier.leaves] < position[move.reaches] or _is_kept(earlier, move)]
    return [move for move in to_undo if position[move.leaves] >= position[back_to]]


def _is_kept(earlier: Transition, back: Transition) -> bool:
    """Whether a completed repetition of a task is kept because only a later repetition was rolled back."""
    return earlier.leaves == earlier.reaches == back.leaves == back.reaches and earlier.outcome == "done"


class ReadOnlyJournal(Queries):
    """The journal for commands that do not take the lock, such as `plan` and `preflight`. It is empty if there is no journal yet."""

    def __init__(self, state: Path) -> None:
        """`state` may not exist yet, and is not created."""
        self._path = file.path_of(Path(state))
        meta = file.read_metadata(self._path, None) if self._path.exists() else {}
        self.world, self.lineage = meta.get("world", ""), meta.get("lineage", "")

    def has_todays_format(self) -> bool:
        with reading_as_stored(self._path) as db:
            return formats.format_of(db) == formats.CURRENT

    def _read(self) -> AbstractContextManager[sqlite3.Connection]:
        return reading(self._path) if self._path.exists() else _empty_database()


@contextmanager
def _empty_database() -> Iterator[sqlite3.Connection]:
    db = sqlite3.connect(":memory:")
    for table, row in {"subjects": Subject, "transitions": Transition, "rows": Row, "pins": Pin}.items():
        db.execute(f"CREATE TABLE {table} ({columns(row)})")
    db.execute('CREATE TABLE rollback_recipes ("transition", recipe)')
    yield db
    db.close()


def subject(db: sqlite3.Connection, id_: str) -> Subject:
    """Raises KeyError if the journal does not contain it."""
    kind, _, name = id_.partition("/")
    found = select(db, Subject, "WHERE kind = ? AND name = ?", (kind, name))
    if not found:
        raise KeyError(id_)
    return found[0]


def rollback_recipe(db: sqlite3.Connection, subject_id: str) -> str:
    cells = db.execute(_NEWEST_RECIPE, (subject_id,)).fetchone()
    return str(cells[0]) if cells else ""


def row(db: sqlite3.Connection, transition_id: int, n: int) -> Row:
    """Raises KeyError if it does not exist."""
    found = select(db, Row, 'WHERE "transition" = ? AND n = ?', (transition_id, n))
    if not found:
        raise KeyError((transition_id, n))
    return found[0]
