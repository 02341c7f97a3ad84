"""Writes to the journal. A statement is either committed at once, or held in memory until the next commit.

Held statements are a list in memory and not an open transaction, because no transaction may be open while a call is sent.
"""

import os
import re
import sqlite3
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from functools import cache
from pathlib import Path
from threading import RLock
from typing import Any, cast

lazy from sqlalchemy import Connection, CursorResult, Executable, Insert, Update

from portkey_migrate.core.errors import JournalUnusable, JournalUnwritable
from portkey_migrate.journal import lock
from portkey_migrate.journal.connection import connected
from portkey_migrate.journal.file import write_error
lazy from portkey_migrate.journal.seal import Seal

#: A statement, followed by the values of its parameters.
Question = tuple["Executable", *tuple[Hashable, ...]]


class Commits:
    """The only writer of a journal. It is thread-safe, and every commit is synced to disk before it returns."""

    def __init__(self, db: sqlite3.Connection, path: Path, committed: Callable[[], None], seal: Seal | None = None) -> None:
        self.db, self.path, self._committed, self.seal = db, path, committed, seal
        self._open = ExitStack()
        self._connection = self._open.enter_context(connected(db))
        if seal is not None:
            seal.track_changes(db)
            self._store_commits()  # the last command may have been killed before it stored the number of commits
        self._names = (path, path.with_name(path.name + "-wal"), path.with_name(lock.NAME))
        self._files: list[tuple[int, int]] | None = None
        self._held: list[tuple[Executable, Mapping[str, Any]]] = []
        self._answers: dict[Question, Any] = {}
        self._lock = RLock()
        self._broken = ""

    def hold(self, statement: Insert | Update, values: Mapping[str, Any]) -> None:
        """Holds a statement that changes exactly one row, until the next commit."""
        with self._lock:
            self._refuse_if_broken()
            self._held.append((statement, values))
            self._forget_answers([statement.table.description])

    def flush(self) -> None:
        if self._held:
            self.write(lambda _db: None, tables=())

    def write[T](self, act: Callable[[Connection], T], tables: Collection[str] | None = None) -> T:
        """Commits all held statements and `act`, synced to disk. If `act` raises an error, nothing is written and the statements stay held.

        `tables`: the only ones that `act` changes. None: it may change any.
        """
        with self._lock:
            self._refuse_if_broken()
            self._forget_answers(tables)
            with self._transaction():
                done = act(self._connection)
                if self.seal is not None:
                    self.seal.write(self.db)
                self.db.execute("COMMIT")
                if self.seal is not None:
                    self.seal.committed()
                self._held.clear()
            self._refuse_replaced()
        # Outside of the lock: the lab can pause this thread here while another one has to write.
        self._committed()
        return done

    @contextmanager
    def read(self) -> Iterator[Connection]:
        """Reads the journal as if the held statements were committed. They are applied in a transaction that is rolled back."""
        with self._lock:
            self._refuse_if_broken()
            if not self._held:
                yield self._connection
                return
            with self._transaction():
                yield self._connection
                self.db.execute("ROLLBACK")

    def answer[T](self, question: Question, query: Callable[[Connection], T]) -> T:
        """The result of a query, kept until one of its tables changes. Each step asks the same questions, and no other process may write."""
        with self._lock:
            self._refuse_if_broken()
            if question in self._answers:
                return cast("T", self._answers[question])
            with self.read() as db:
                result = query(db)
            if not self.db.in_transaction:  # what `write` reads may be rolled back
                self._answers[question] = result
            return result

    def image[T](self, query: Callable[[Connection], T]) -> tuple[T, bytes]:
        """The database as one file, and the result of a query at the same moment. Held statements are not in it."""
        with self._lock:
            self._refuse_if_broken()
            return query(self._connection), self.db.serialize()

    def close(self) -> None:
        with self._lock:
            try:
                if not self._broken:
                    self.flush()
            finally:
                self._broken = self._broken or "it is closed"
                self._open.close()
                self._store_commits()
                self.seal = None

    def _forget_answers(self, tables: Collection[str] | None) -> None:
        kept = () if tables is None else (question for question in self._answers if words_of(question[0]).isdisjoint(tables))
        self._answers = {question: self._answers[question] for question in kept}

    @contextmanager
    def _transaction(self) -> Iterator[None]:
        try:
            self.db.execute("BEGIN IMMEDIATE")
            if self.seal is not None:
                self.seal.begin()
            for statement, values in self._held:
                require_one_row(self._connection.execute(statement, values), self.path)
            yield
        except sqlite3.IntegrityError as fault:
            self._roll_back()
            raise write_error(self.path, fault) from None
        except sqlite3.Error as fault:
            # After a failed write or sync the content of the disk is unknown: a second fsync can succeed although data was lost. So this process
            # stops writing, and the next one reads what is there.
            self._broken = str(fault)
            self._roll_back()
            raise write_error(self.path, fault) from None
        except Exception:
            self._roll_back()  # `act` has refused the write
            raise
        except BaseException:
            self._broken = "a write was interrupted"
            self._roll_back()
            raise

    def _roll_back(self) -> None:
        try:
            if self.db.in_transaction:
                self.db.execute("ROLLBACK")
        except sqlite3.Error as fault:
            self._broken = self._broken or str(fault)

    def _refuse_replaced(self) -> None:
        """Detects a replaced file. `git checkout` overwrites ignored files without a warning, and later writes to the old file would be lost."""
        now = [(found.st_dev, found.st_ino) if (found := _stat(name)) else (0, 0) for name in self._names]
        self._files = self._files or now
        if now != self._files:
            self._broken = "one of its files was replaced or removed while this command ran"
            raise JournalUnwritable(
                f"{self.path} is no longer the file that this command opened", why=self._broken, safe="No call was sent after that."
            )

    def _store_commits(self) -> None:
        """Stores the number of commits. If that fails, an older copy could be accepted later, but a move must not stop because of it."""
        if self.seal is not None:
            with suppress(OSError):
                self.seal.store()

    def _refuse_if_broken(self) -> None:
        if self._broken:
            raise JournalUnwritable(f"{self.path} cannot be written", why=self._broken)


@cache
def words_of(statement: Executable) -> frozenset[str]:
    """The words of its SQL, which include the name of every table that it reads."""
    return frozenset(re.findall(r"\w+", str(statement)))


def _stat(path: Path) -> os.stat_result | None:
    try:
        return path.stat()
    except FileNotFoundError:
        return None


def require_one_row(cursor: CursorResult[Any], path: Path) -> None:
    """Refuses an update that did not match exactly one row."""
    if cursor.rowcount != 1:
        raise JournalUnusable(f"{path} was changed by another process", why=f"an update matched {cursor.rowcount} rows instead of 1")
