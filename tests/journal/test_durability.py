"""Committed rows survive a crash. Each commit is synced to the disk before it returns."""

import json
import os
import re
import shutil
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from portkey_migrate.journal.queries import ReadOnlyJournal
from portkey_migrate.journal.read import load
from portkey_migrate.journal.rows import Transition
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.kinds import lifecycle
from tests.journal.other_process import start_process
from tests.support.fake_clock import ticking_clock
from tests.support.journals import CHANGE, FixedIds, plan_of

Begin = Callable[..., Transition]


@pytest.mark.world("fork")
@pytest.mark.parametrize("last", range(1, 9))
def test_rows_survive_a_crash_after_each_commit(last: int, state: Path, begin: Begin) -> None:
    """A child process exits without cleanup after its n-th commit."""
    Journal.open(state, world="real", clock=ticking_clock(), ids=FixedIds()).close()
    read_end, write_end = os.pipe()
    child = os.fork()
    if child == 0:  # pragma: no cover - the child ends with _exit
        try:
            os.close(read_end)
            commits = 0

            def committed() -> None:
                nonlocal commits
                commits += 1
                os.write(write_end, b".")
                if commits == last:
                    os._exit(0)

            journal = Journal.open(state, world="real", clock=ticking_clock(), ids=FixedIds(), committed=committed)
            journal.seed(plan_of("a", "b"), lifecycle)
            row = journal.rows(begin(journal).id)[0]
            while True:
                row = journal.reply(journal.attempt(row, CHANGE, (CHANGE.inverse,), "1"), "conflict")
        finally:
            os._exit(1)
    os.close(write_end)
    with os.fdopen(read_end, "rb") as pipe:
        committed_count = len(pipe.read())
    assert (child, 0) == os.waitpid(child, 0)
    attempts = max(committed_count - 3, 0)  # the first three commits contain the lock, the plan and the move
    rows = ReadOnlyJournal(state).rows(1)
    assert (last, attempts) == (committed_count, rows[0].attempt if rows else 0)
    with Journal.open(state, world="real", clock=ticking_clock(), ids=FixedIds()) as journal:
        if rows:
            assert attempts + 1 == journal.attempt(journal.row(1, 1), CHANGE, (), "2").attempt


@pytest.mark.world("subprocess")
def test_copy_of_the_folder_is_a_complete_journal(journal: Journal, begin: Begin, state: Path, tmp_path: Path) -> None:
    """Crash tests copy the folder while the writer is stopped. The copy is not locked."""
    move = begin(journal)
    journal.attempt(journal.rows(move.id)[0], CHANGE, (), "1")
    copy = tmp_path / "copy"
    subprocess.run([shutil.which("cp") or "cp", "-r", state, copy], check=True)
    (copy / "journal.db-shm").unlink()
    snapshot = load(copy)
    assert snapshot is not None
    assert (snapshot.held, [row.attempt for row in snapshot.open[0].rows]) == (False, [1, 0, 0])
    with Journal.open(copy, world="real", clock=ticking_clock(), ids=FixedIds("bob", 2)) as reopened:
        assert journal.secret_key() == reopened.secret_key()
        assert reopened.attempt(reopened.row(move.id, 1), CHANGE, (), "2").attempt == 2
    assert journal.row(move.id, 1).attempt == 1


@pytest.mark.world("subprocess")
def test_rows_of_a_killed_writer_are_readable(state: Path) -> None:
    """They exist only in the `-wal` file."""
    holder = start_process(
        """
        journal = opened()
        journal.pin("source", "7c1e", "ab", "bob")
        print("pinned", flush=True)
        input()
        """,
        state,
    )
    assert holder.stdout is not None
    assert holder.stdout.readline() == "pinned\n"
    holder.send_signal(signal.SIGKILL)
    holder.communicate()
    for shm in (True, False):
        if not shm:
            (state / "journal.db-shm").unlink()
        assert ReadOnlyJournal(state).pins()["source"].uid == "7c1e"


@pytest.mark.strace
def test_commit_is_synced_before_it_returns(state: Path, tmp_path: Path) -> None:
    """It takes exactly one sync, whose call depends on the build of SQLite. The folder is synced after a new journal gets its name."""
    code = """
        def say(what): os.write(1, what.encode() + b"\\n")
        journal = Journal.open(state, world="real", clock=Ports(), ids=Ports(), committed=lambda: say("committed"))
        for role in ("source", "target"):
            say("pin")
            journal.pin(role, "7c1e", "ab", "bob")
        os._exit(0)
    """
    trace = tmp_path / "trace"
    start_process(code, state, before=["strace", "-f", "-s", "64", "-e", "trace=write,fsync,fdatasync,rename", "-o", str(trace)]).communicate()
    calls = re.findall(r"(fdatasync|fsync|rename|write)\((?:1, \"(\w+)|)", trace.read_text())
    events = [text or call for call, text in calls if text or call != "write"]
    last = len(events) - 1 - events[::-1].index("rename")
    assert events[last + 1] == "fsync"  # the folder
    assert events[-6:] in [["pin", sync, "committed"] * 2 for sync in ("fdatasync", "fsync")]


@pytest.mark.parametrize("pragma", ["journal_mode", "synchronous"])
def test_journal_uses_wal_with_full_synchronization(journal: Journal, pragma: str) -> None:
    """With `synchronous = NORMAL`, a change could be sent before its rollback is on the disk."""
    assert {"journal_mode": "wal", "synchronous": 2}[pragma] == journal._commits.db.execute(f"PRAGMA {pragma}").fetchone()[0]


@pytest.mark.world("subprocess")
def test_reading_a_journal_imports_only_the_standard_library(state: Path) -> None:
    """Importing SQLModel takes a second."""
    Journal.open(state, world="real", clock=ticking_clock(), ids=FixedIds()).close()
    code = """
        import json, sys
        from portkey_migrate.journal.read import history, load
        assert load(sys.argv[1]) is not None and history(sys.argv[1]) == []
        print(json.dumps([name for name in ("sqlmodel", "sqlalchemy", "pydantic", "transitions", "structlog", "kubernetes") if name in sys.modules]))
    """
    out, _ = start_process(code, state, without_prologue=True).communicate()
    assert json.loads(out) == []


@pytest.mark.world("subprocess")
def test_first_page_of_ten_thousand_apps_takes_little_memory(state: Path) -> None:
    """The page and the totals are read through an index."""
    with Journal.open(state, world="real", clock=ticking_clock(), ids=FixedIds()) as journal:
        journal.seed(plan_of(*(f"app{n}" for n in range(10_000))), lifecycle)
    code = """
        import sys
        from pathlib import Path
        from portkey_migrate.journal.read import load
        seen = load(Path(sys.argv[1]))
        peak = next(line for line in open("/proc/self/status") if line.startswith("VmHWM"))
        print(len(seen.subjects), seen.totals["app"]["planned"], int(peak.split()[1]) <= 20 * 1024)
    """
    out, _ = start_process(code, state, without_prologue=True).communicate()
    assert out == "40 10000 True\n"
