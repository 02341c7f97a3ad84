"""Upgrades a journal of an older format, after keeping a copy of it.

The new tables and the new seal are one commit. So after a kill the journal has either format, and a valid seal.
"""

import os
import sqlite3
from contextlib import closing
from pathlib import Path

from portkey_migrate import __version__
from portkey_migrate.core.syncing import sync_folder
from portkey_migrate.journal import formats
from portkey_migrate.journal.file import FULL_SYNC
from portkey_migrate.journal.seal import Seal


def copy_of(path: Path, format_: int) -> Path:
    """Where the journal is kept as it was before the upgrade, for example `journal.db.format-2`."""
    return path.with_name(f"{path.name}.format-{format_}")


def upgrade(db: sqlite3.Connection, path: Path, seal: Seal | None) -> Path | None:
    """Returns the path of the copy, or None if the journal has today's format.

    The caller must hold the lock and have verified `seal`: whatever the file contains is sealed again.
    """
    older = formats.format_of(db)
    if older == formats.CURRENT:
        return None
    _write_copy(db, copy_of(path, older))
    db.execute("PRAGMA foreign_keys = OFF")  # an upgrade may replace a table to which others refer
    db.execute("BEGIN IMMEDIATE")
    formats.upgrade_tables(db)
    db.execute("INSERT INTO meta (name, value) VALUES ('upgraded', ?) ON CONFLICT (name) DO UPDATE SET value = excluded.value", (__version__,))
    if seal is not None:
        seal.start(db)
    db.execute("COMMIT")
    db.execute("PRAGMA foreign_keys = ON")
    db.execute("PRAGMA wal_checkpoint(PASSIVE)")  # an older version looks for the format in the main file first
    return copy_of(path, older)


def _write_copy(db: sqlite3.Connection, copy: Path) -> None:
    """The copy includes what is only in the -wal file. It replaces that of a killed upgrade, after which the older version may have continued."""
    new = copy.with_name(copy.name + ".new")
    new.unlink(missing_ok=True)
    os.close(os.open(new, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600))
    with closing(sqlite3.connect(new, isolation_level=None)) as target:
        target.execute("PRAGMA journal_mode = OFF")
        target.execute("PRAGMA synchronous = FULL")
        target.execute(FULL_SYNC)
        db.backup(target)
    new.replace(copy)
    sync_folder(copy.parent)
