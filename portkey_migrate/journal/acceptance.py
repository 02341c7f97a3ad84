"""Accepts a journal that was written elsewhere, modified or restored, after the operator has confirmed it."""

import sqlite3
from contextlib import closing
from pathlib import Path

from portkey_migrate.core.errors import Holder, NotAJournal
from portkey_migrate.core.ports import Clock, Ids
from portkey_migrate.journal import file, lock
from portkey_migrate.journal.read import holder_of, reading
from portkey_migrate.journal.seal import Seal
lazy from portkey_migrate.journal.tables import schema


def accept(state: Path, clock: Clock, ids: Ids) -> None:
    """Seals the journal with a new key. Older copies and copies on other machines are then no longer valid. Its format stays."""
    path = file.path_of(state)
    meta = file.read_metadata(path, None)
    with lock.held(state, Holder(ids.who(), ids.host(), ids.pid(), clock.now()), lambda: holder_of(path)), file.writing(path):
        with reading(path) as reader:  # read-only: a writing connection would merge an unchecked -wal file
            _refuse_other_tables(reader, path)
        with closing(file.connect(path)) as db:
            seal = Seal(meta["lineage"], bytes.fromhex(ids.hex(64)))
            db.execute("BEGIN IMMEDIATE")
            seal.start(db)
            db.execute("COMMIT")
        seal.store()


def _refuse_other_tables(db: sqlite3.Connection, path: Path) -> None:
    """Refuses unknown triggers and indexes: a trigger could change rows after the operator has seen them, an index could hide some."""
    expected = sorted("".join(statement.split()) for statement in schema())
    actual = sorted("".join(sql.split()) for (sql,) in db.execute("SELECT sql FROM sqlite_master WHERE sql IS NOT NULL"))
    if expected != actual:
        raise NotAJournal(f"{path} is not a journal of this version", why="its tables or triggers are different")
    fault = db.execute("PRAGMA integrity_check(1)").fetchone()[0]
    if fault != "ok":
        raise NotAJournal(f"{path} is damaged", why=f"SQLite says: {fault}")
