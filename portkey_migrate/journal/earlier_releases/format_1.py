"""Converts a journal of format 1 (release 90853d10) to format 2.

This package describes two formats that never change. It therefore uses no step, check or recipe of today, whose names and fields can grow.
`records.py` converts the rows of the tables, and `items.py` the steps and checks in them.
"""

from __future__ import annotations

import hashlib
import sqlite3
from pathlib import Path

from portkey_migrate.core.errors import NotAJournal
from portkey_migrate.journal.earlier_releases.format_1_records import Tables, converted

_TABLES = ("meta", "lock", "pins", "subjects", "transitions", "rows", "answers")
#: SHA-256 of the SQL of all triggers of format 1.
_TRIGGERS = "f0ea82d62407f68796e99ef2b418c25692c8827570e1af247fe6ba6f434f342e"


def convert(db: sqlite3.Connection) -> None:
    """Replaces all tables, within the caller's transaction. Raises `NotAJournal` if the release cannot have written the file."""
    _refuse_other_triggers(db)
    old = {table: _read(db, table) for table in _TABLES}
    try:
        new = converted(old)
    except (LookupError, TypeError, ValueError, AttributeError) as fault:
        raise NotAJournal("the journal has format 1, but not the content of that format", why=f"{type(fault).__name__}: {fault}") from None
    _drop_everything(db)
    for statement in _statements_of_format_2():
        db.execute(statement)
    _write(db, new)


def _refuse_other_triggers(db: sqlite3.Connection) -> None:
    """`migrate trust` shows a converted copy and then seals the original, in which a trigger could change what the operator has seen."""
    statements = db.execute("SELECT sql FROM sqlite_master WHERE type IN ('trigger', 'view') ORDER BY name")
    if hashlib.sha256("\n".join(sql for (sql,) in statements).encode()).hexdigest() != _TRIGGERS:
        raise NotAJournal("the journal has format 1, but not the triggers of that format", why="another program has changed it")


def _read(db: sqlite3.Connection, table: str) -> list[dict[str, object]]:
    cursor = db.execute(f"SELECT * FROM {table} NOT INDEXED ORDER BY rowid")
    columns = [column[0] for column in cursor.description]
    return [dict(zip(columns, cells, strict=True)) for cells in cursor]


def _drop_everything(db: sqlite3.Connection) -> None:
    """Indexes and triggers go with their tables."""
    for (name,) in db.execute("SELECT name FROM sqlite_master WHERE type = 'table' AND substr(name, 1, 7) <> 'sqlite_'").fetchall():
        db.execute(f"DROP TABLE {_quoted(name)}")


def _statements_of_format_2() -> list[str]:
    _comment, *statements = Path(__file__).with_name("format_2.sql").read_text(encoding="utf-8").split("\n\n")
    return statements


def _write(db: sqlite3.Connection, tables: Tables) -> None:
    for table, rows in tables.items():
        for row in rows:
            db.execute(f"INSERT INTO {table} ({', '.join(map(_quoted, row))}) VALUES ({', '.join('?' * len(row))})", tuple(row.values()))


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
