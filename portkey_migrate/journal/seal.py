"""Seals the journal with an HMAC, so that the next command detects changes that `migrate` did not make.

The seal is written in the same commit as the rows, so it is valid after a crash at any point. It is computed from the sum of the HMACs of all rows
(MSet-Add-Hash, https://people.csail.mit.edu/devadas/pubs/mhashes.pdf). A commit therefore only has to process the rows that it changes, which
triggers report. The key is stored outside of the repository (trust.py).
"""

import hmac
import json
import os
import sqlite3
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from portkey_migrate.journal import file, trust
from portkey_migrate.journal.read import reading_as_stored

#: All tables except `lock`, which has no influence on what a command does.
TABLES: Final = ("meta", "pins", "subjects", "transitions", "rows", "made", "check_results", "rollback_recipes")
_TABLES_OF_FORMAT_1: Final = ("answers",)


class Seal:
    """The seal of an open journal, with its number of commits."""

    def __init__(self, lineage: str, key: bytes, remembered: int = -1) -> None:
        """`remembered`: the number of commits that is stored outside of the repository."""
        self._lineage, self._key, self._commits, self._remembered = lineage, key, 0, remembered
        self._sum = self._next = 0

    def is_valid(self, db: sqlite3.Connection) -> bool:
        """Reads the whole journal and returns whether its seal is valid."""
        stored = ""
        schema = db.execute("SELECT type, name, sql FROM sqlite_master").fetchall()
        self._sum = sum(self._row("schema", *cells) for cells in schema)
        for table in {name for _, name, _ in schema}.intersection(TABLES + _TABLES_OF_FORMAT_1):  # each format has only some of them
            for cells in db.execute(f"SELECT * FROM {table}"):
                if table == "meta" and cells[0] == trust.SEAL:
                    stored = cells[1]
                else:
                    self._sum += self._row(table, *cells)
        self._commits = max(trust.commits_of(stored), 0)
        return hmac.compare_digest(stored.encode(), self._text(self._sum, self._commits).encode())

    def start(self, db: sqlite3.Connection) -> None:
        """Seals the current content, within an open database transaction."""
        self.is_valid(db)
        self.begin()
        self.write(db)
        self.committed()

    def track_changes(self, db: sqlite3.Connection) -> None:
        """Tracks all rows that this connection writes, with temporary triggers that are not stored in the file."""
        db.create_function("sealed", -1, self._changed)
        for table in TABLES:
            names = [column[1] for column in db.execute(f"PRAGMA table_info({table})")]
            old, new = (", ".join(f'{row}."{name}"' for name in names) for row in ("OLD", "NEW"))
            but = f"WHEN NEW.name <> '{trust.SEAL}'" if table == "meta" else ""
            added, removed = f"sealed(1, '{table}', {new})", f"sealed(-1, '{table}', {old})"
            db.execute(f"CREATE TEMP TRIGGER sealed_new_{table} AFTER INSERT ON main.{table} {but} BEGIN SELECT {added}; END")
            db.execute(f"CREATE TEMP TRIGGER sealed_changed_{table} AFTER UPDATE ON main.{table} {but} BEGIN SELECT {removed}, {added}; END")
            db.execute(f"CREATE TEMP TRIGGER sealed_gone_{table} AFTER DELETE ON main.{table} BEGIN SELECT {removed}; END")

    def begin(self) -> None:
        """Starts a transaction, and forgets the changes of one that was rolled back."""
        self._next = self._sum

    def write(self, db: sqlite3.Connection) -> None:
        """Writes the seal. This must be the last statement of a transaction."""
        db.execute(
            "INSERT INTO meta (name, value) VALUES (?, ?) ON CONFLICT (name) DO UPDATE SET value = excluded.value",
            (trust.SEAL, self._text(self._next, self._commits + 1)),
        )

    def committed(self) -> None:
        self._sum, self._commits = self._next, self._commits + 1

    def signed(self, page: str) -> str:
        """The rollback runbook with a signature as its last line, because operators run its commands."""
        return f"{page}\n<!-- migrate {hmac.digest(self._key, page.encode(), 'sha256').hex()} -->\n"

    def id_of(self, folder: Path) -> str:
        """Differs for a copy of the folder, and on another computer, which has another key. It reveals neither the key nor the path."""
        return hmac.digest(self._key, os.fsencode(f"folder {folder.resolve()} {folder.stat().st_ino}"), "sha256").hex()[:32]

    def has_signed(self, text: str) -> bool:
        """Whether the signature of a page is valid."""
        return hmac.compare_digest(text.encode(), self.signed(text.rpartition("\n<!-- migrate ")[0]).encode())

    def store(self) -> None:
        """Stores the key and the number of commits outside of the repository."""
        if self._commits != self._remembered:
            trust.store_key(self._lineage, self._key, self._commits)
            self._remembered = self._commits

    def _changed(self, sign: int, table: str, *cells: object) -> None:
        self._next += sign * self._row(table, *cells)

    def _row(self, *cells: object) -> int:
        return int.from_bytes(hmac.digest(self._key, json.dumps(cells, default=repr).encode(), "sha256"), "big")

    def _text(self, sum_: int, commits: int) -> str:
        return f"{commits} {hmac.digest(self._key, f'{commits} {sum_ % 2**256}'.encode(), 'sha256').hex()}"


def verified_seal(path: Path, meta: Mapping[str, str]) -> Seal | None:
    """Returns the seal of a trusted journal, or None in a lab. Raises `UntrustedJournal` for any other. It writes nothing.

    `meta`: the result of `file.read_metadata`.
    """
    if not trust.needs_seal(meta["world"]):
        return None
    known = trust.load_key(meta["lineage"])
    with reading_as_stored(path) as db:
        why = trust.distrust_reason(dict(db.execute("SELECT name, value FROM meta")), known)
        if known is not None and not why:
            seal = Seal(meta["lineage"], *known)
            if seal.is_valid(db):
                return seal
            why = "another program has changed it"
    raise trust.untrusted_error(path, why)


def refuse_untrusted(state: Path, world: str | None = None) -> Seal | None:
    """Like `verified_seal`, but without the lock, and without an error if there is no journal. `world`: the expected environment."""
    path = file.path_of(state)
    if not path.exists():
        return None
    meta = file.read_metadata(path, world)
    trust.refuse_unknown(path, meta)
    return verified_seal(path, meta)
