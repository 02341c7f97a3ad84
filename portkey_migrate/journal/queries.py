"""Reads the journal for the engine. The writer and read-only commands use the same queries."""

import json
import sqlite3
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, closing, contextmanager
from functools import cache, cached_property, lru_cache
from pathlib import Path
from typing import Any, cast

from sqlalchemy import Connection, Executable, Select

from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.results import CheckResult
from portkey_migrate.journal import file, formats, statements
from portkey_migrate.journal.commit import Question, words_of
from portkey_migrate.journal.connection import connected
from portkey_migrate.journal.read import reading, reading_as_stored
from portkey_migrate.journal.rows import AnyRow, CheckRecord, Pin, Position, Row, Subject, Transition, from_cells, in_todays_form, text
from portkey_migrate.journal.tables import schema
from portkey_migrate.journal.to_undo import transitions_to_undo
from portkey_migrate.journal.trials import RecordedTrial, latest_trials


class Queries:
    """The queries. Subclasses provide the connection."""

    def _read(self) -> AbstractContextManager[Connection]:
        raise NotImplementedError

    def _answer[T](self, question: Question, query: Callable[[Connection], T]) -> T:
        with self._read() as db:
            return query(db)

    def _select[R: AnyRow](self, row: type[R], statement: Executable, **values: object) -> list[R]:
        def query(db: Connection) -> list[R]:
            return in_todays_form(row, [self._from_cells(row, tuple(cells)) for cells in db.execute(statement, values).all()])

        return list(self._answer((statement, *values.items()), query))

    @cached_property
    def _from_cells(self) -> Callable[..., Any]:
        """A command reads the same rows hundreds of times. Equal cells give the same row, so its JSON is decoded once."""
        return lru_cache(maxsize=4096)(from_cells)

    def pins(self) -> dict[str, Pin]:
        """By role."""
        return {pin.role: pin for pin in self._select(Pin, statements.PINS)}

    def position(self) -> Position:
        return self._answer((statements.POSITION,), lambda db: Position._make(db.execute(statements.POSITION).one()))

    def _meta_value(self, name: str) -> str:
        with self._read() as db:
            return db.scalar(statements.META_VALUE, {"its_name": name}) or ""

    def unrestored(self) -> list[str]:
        """The subjects that a restore has not brought up to date with the clusters."""
        return list(json.loads(self._meta_value(statements.UNRESTORED) or "[]"))

    def pins_used_by(self) -> str:
        """The first subject that was moved between the pinned clusters, or ""."""
        with self._read() as db:
            return str(db.scalar(statements.FIRST_USER_OF_PINS) or "")

    def subject(self, id_: str) -> Subject:
        """Raises KeyError if the journal does not contain it."""
        return self._answer((statements.SUBJECT, id_), lambda db: subject(db, id_))

    def subjects(self) -> list[Subject]:
        """In the plan's order. Subjects that are no longer in the plan come last."""
        return self._select(Subject, statements.SUBJECTS)

    def subjects_that_may_change(self, *names: str) -> list[Subject]:
        """The subjects that have changed an object with one of these names, or in a namespace with one, in the order of `subjects`.

        The query reads every change of the journal, so ask for all names at once.
        """
        return self._select(Subject, statements.SUBJECTS_THAT_CHANGE_A_NAME, its_names=text(sorted(set(names)))) if names else []

    def open_transition(self, subject_id: str) -> Transition | None:
        """The unfinished transition of a subject, also if it is parked."""
        return next(iter(self._select(Transition, statements.OPEN_TRANSITION, its_subject=subject_id)), None)

    def open_transitions(self) -> list[Transition]:
        """All unfinished transitions, also parked ones, the oldest first."""
        return self._select(Transition, statements.OPEN_TRANSITIONS)

    def transitions(self, subject_id: str) -> list[Transition]:
        """Oldest first."""
        return self._select(Transition, statements.TRANSITIONS, its_subject=subject_id)

    def check_records(self, subject_id: str) -> list[CheckRecord]:
        """All results of the entry checks of a subject, the oldest first."""
        return self._select(CheckRecord, statements.CHECK_RECORDS, its_subject=subject_id)

    def entry_checks(self, subject_id: str) -> list[CheckRecord]:
        """The newest result of each entry check of a subject."""
        return list({record.check: record for record in self.check_records(subject_id)}.values())

    def latest_trials(self) -> dict[str, RecordedTrial]:
        """By the id of the app."""
        with self._read() as db:
            return latest_trials(cast("sqlite3.Connection", db.connection.driver_connection))

    def passed_entry_check(self, subject_id: str, check: str) -> CheckResult | None:
        """The newest result with which an entry check of a subject has passed."""
        records = self._select(CheckRecord, statements.RECORDS_OF_A_CHECK, its_subject=subject_id, its_check=check)
        return next((record.result for record in reversed(records) if record.result.passes), None)

    def row(self, transition_id: int, n: int) -> Row:
        """Raises KeyError if it does not exist."""
        with self._read() as db:
            cells = db.execute(statements.ROW, {"its_transition": transition_id, "its_n": n}).first()
        if cells is None:
            raise KeyError((transition_id, n))
        return from_cells(Row, cells)

    def rows(self, transition_id: int) -> list[Row]:
        """All rows of a transition, in order."""
        return self._select(Row, statements.ROWS, its_transition=transition_id)

    def created_uids(self, transition: int) -> Mapping[tuple[int, Ref], tuple[str, ...]]:
        """The uids of the objects that steps have created, by row and object. A rollback deletes no others.

        A row can have several: a request without a reply may take effect after its object was deleted.
        """

        def query(db: Connection) -> Mapping[tuple[int, Ref], tuple[str, ...]]:
            made = db.execute(statements.CREATED_UIDS, {"its_transition": transition}).all()
            return {key: tuple(uids) for key, uids in grouped(((n, Ref(*json.loads(ref))), uid) for n, ref, uid in made).items()}

        return self._answer((statements.CREATED_UIDS, transition), query)

    def rollback_recipe(self, subject_id: str) -> str:
        """The newest rollback recipe of a subject, as stored JSON. "" if it has none."""
        return self._answer((statements.NEWEST_RECIPE, subject_id), lambda db: rollback_recipe(db, subject_id))

    def subjects_without_rollback_recipe(self) -> list[str]:
        """The subjects that were moved only by versions that stored none."""
        with self._read() as db:
            return list(db.scalars(statements.SUBJECTS_WITHOUT_RECIPE))

    def sent_rows(self, kind: str = "") -> list[Row]:
        """The attempted rows of all subjects, or of those of one kind, the oldest first."""
        moves = sorted(move.id for known in self.subjects() if kind in ("", known.kind) for move in self.transitions(known.id))
        return [row for move in moves for row in self.rows(move) if row.attempt]

    def started_rows(self, subject_id: str, back_to: str, states: tuple[str, ...]) -> list[tuple[Transition, Row]]:
        """The attempted rows that a rollback to `back_to` has to undo, the oldest first.

        Rows that were already rolled back are not included. `states`: all states of the subject, in order.
        """
        moves = transitions_to_undo(self.transitions(subject_id), back_to, states)
        return [(move, row) for move in moves for row in self.rows(move.id) if row.attempt]


class ReadOnlyJournal(Queries):
    """The journal for commands that do not take the lock, such as `plan` and `preflight`. It is empty if there is no journal yet."""

    def __init__(self, state: Path) -> None:
        """`state` may not exist yet, and is not created."""
        self.state = Path(state)
        self._path = file.path_of(self.state)
        meta = file.read_metadata(self._path, None) if self._path.exists() else {}
        self.world, self.lineage, self.key_digest = meta.get("world", ""), meta.get("lineage", ""), meta.get("key", "")
        self._answers_without_file: dict[Question, Any] = {}

    def _answer[T](self, question: Question, query: Callable[[Connection], T]) -> T:
        """A file can change at any time, but the answers of an empty journal do not. `migrate preflight` asks them many times for each app."""
        if self._path.exists():
            return super()._answer(question, query)
        if question not in self._answers_without_file:
            self._answers_without_file[question] = super()._answer(question, query)
        answer: T = self._answers_without_file[question]
        return answer

    def subject(self, id_: str) -> Subject:
        """An empty journal has no subject. `_answer` keeps no error, so it would open a database each time to find that out."""
        if not self._path.exists():
            raise KeyError(id_)
        return super().subject(id_)

    def has_todays_format(self) -> bool:
        with reading_as_stored(self._path) as db:
            return formats.format_of(db) == formats.CURRENT

    @contextmanager
    def _read(self) -> Iterator[Connection]:
        with reading(self._path) if self._path.exists() else closing(_empty_database()) as db, connected(db) as connection:
            yield connection


def _empty_database() -> sqlite3.Connection:
    db = sqlite3.connect(":memory:", isolation_level=None)
    db.deserialize(_empty_image())
    return db


@cache
def _empty_image() -> bytes:
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as db:
        for statement in schema():
            db.execute(statement)
        return db.serialize()


@cache
def compile_queries() -> None:
    """Runs each query once, so that the processes that are forked later need not compile it."""
    with connected(_empty_database()) as db:
        for statement in vars(statements).values():
            if isinstance(statement, Select):
                db.execute(statement, {name: None for name in statement.compile().params if name.startswith("its_")}).all()
                words_of(statement)


def subject(db: Connection, id_: str) -> Subject:
    """Raises KeyError if the journal does not contain it."""
    kind, _, name = id_.partition("/")
    cells = db.execute(statements.SUBJECT, {"its_kind": kind, "its_name": name}).first()
    if cells is None:
        raise KeyError(id_)
    return from_cells(Subject, cells)


def rollback_recipe(db: Connection, subject_id: str) -> str:
    return db.scalar(statements.NEWEST_RECIPE, {"its_subject": subject_id}) or ""
