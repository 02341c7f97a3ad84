"""Upgrades the journal of a release without a lab, and checks what a kill has left."""

import shutil
import sqlite3
from contextlib import closing

from portkey_migrate.journal import formats, read, seal, trust
from portkey_migrate.journal.writer import Journal
from portkey_migrate.systems.local.real import RealClock, RealIds
from tests.releases.replay import Point

#: The release was killed here, so the newest commits are only in the -wal file.
KILLED = Point("d6c8758a", "no-data", "switchover")
TABLES = ("pins", "subjects", "transitions", "rows", "made", "check_results")


def open_and_close(state):
    Journal.open(state, world="lab:1", clock=RealClock(), ids=RealIds()).close()


def edit(state, sql):
    with closing(sqlite3.connect(state / "journal.db", isolation_level=None)) as db:
        db.execute(sql)


def stored_format(path):
    with read.reading_as_stored(path) as db:
        return formats.format_of(db)


def content(path):
    """All rows that a release has written about its moves."""
    with closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
        return {table: db.execute(f"SELECT * FROM {table}").fetchall() for table in TABLES}  # noqa: S608 - constant names


def restore(work, state):
    """The journal and its key as `replay.unpack` has left them in `work`."""
    shutil.rmtree(state, ignore_errors=True)
    shutil.copytree(work / "state", state)
    shutil.copytree(work / "user/.local/state/portkey-migrate", trust.own_folder(), dirs_exist_ok=True)


def check_recovery(state, expected):
    """After a killed upgrade the journal is trusted and complete, and the next command completes the upgrade. Returns the format that it found."""
    path = state / "journal.db"
    assert seal.refuse_untrusted(state) is not None
    found = stored_format(path)
    open_and_close(state)
    assert seal.refuse_untrusted(state) is not None
    assert (stored_format(path), stored_format(state / "journal.db.format-2")) == (formats.CURRENT, 2)
    assert content(path) == content(state / "journal.db.format-2") == expected
    return found
