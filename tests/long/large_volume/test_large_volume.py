"""100,000 small files and one of 2 GB, and a kill before each change to a small volume. `make test-lab SUITE=volumes` runs this."""

import shutil
import sqlite3
from pathlib import Path

import pytest

from benchmarks.volume_copy import large_file, small_files
from tests.data.volume_copy.processes import Copy
from tests.data.volume_copy.proxy import Proxy
from tests.data.volume_copy.test_interruptions import copy_with_killed_receiver
from tests.data.volume_copy.volumes import describe, write

pytestmark = pytest.mark.world("subprocess", "sleep")


def test_large_volume_that_changes_and_is_interrupted(tmp_path: Path) -> None:
    (tmp_path / "source").mkdir()
    small_files(tmp_path / "source", 100_000)
    large_file(tmp_path / "source", 2 << 30)
    database = sqlite3.connect(tmp_path / "source" / "notes.db", isolation_level=None)
    database.execute("PRAGMA journal_mode=WAL")
    database.execute("CREATE TABLE notes (text TEXT)")
    with Copy(tmp_path / "source", tmp_path / "target", tmp_path) as copy:
        with Proxy(copy.port, 700 << 20, lambda _: copy.receiver.process.kill() or b"") as proxy:
            copy.ask("early", port=proxy.port)
            assert copy.wait() is None
            copy.start_receiver()
            assert copy.wait()["phase"] == "done"

        database.executemany("INSERT INTO notes VALUES (?)", [("later",)] * 3000)
        database.close()
        shutil.rmtree(copy.source / "0001")
        for number in range(500):
            write(copy.source / "0002" / f"new-{number}", str(number))
        assert copy.send("last")["sha256"]

    assert describe(copy.target) == describe(copy.source)
    copied = sqlite3.connect(copy.target / "notes.db")
    assert copied.execute("SELECT count(*) FROM notes").fetchone() == (3000,)
    copied.close()


def test_receiver_killed_before_each_change(tmp_path: Path) -> None:
    changes, lived = 0, False
    while not lived:
        folder = tmp_path / str(changes)
        (folder / "source").mkdir(parents=True)
        with Copy(folder / "source", folder / "target", folder) as copy:
            lived = copy_with_killed_receiver(copy, changes)
        changes += 1
    assert changes > 60
