"""One process holds the lock of the journal. Others are told who holds it. Concurrent writers lose no rows."""

import fcntl
import signal
import sqlite3
import threading
from collections.abc import Callable
from pathlib import Path

import pytest

from portkey_migrate.core.errors import Locked
from portkey_migrate.journal import lock
from portkey_migrate.journal.read import load
from portkey_migrate.journal.rows import Transition
from portkey_migrate.journal.writer import Journal
from portkey_migrate.moves.kinds import lifecycle
from tests.journal.other_process import start_process
from tests.support.journals import CHANGE, FixedIds, plan_of

Open = Callable[..., Journal]
Begin = Callable[..., Transition]


def test_error_about_a_lock_names_its_operator_and_command(journal: Journal, open_journal: Open) -> None:
    journal.set_activity("app/a, step 2 of 3")
    journal.flush()
    with pytest.raises(Locked) as raised:
        open_journal(ids=FixedIds("bob", 7))
    data = vars(raised.value.holder)
    assert (data["who"], data["host"], data["pid"], data["doing"], raised.value.exit) == ("anna", "ws-12", 4411, "app/a, step 2 of 3", 5)
    assert data["since"].isoformat().startswith("2026-11-24T12:00")


@pytest.mark.world("subprocess")
def test_second_process_does_not_wait_for_the_lock(journal: Journal, state: Path) -> None:
    journal.flush()
    code = """
        time.sleep = lambda seconds: print("slept", seconds)
        try:
            opened()
        except Locked as error:
            print(error.exit, error.holder.who, error.holder.host, error.holder.pid)
    """
    out, _ = start_process(code, state).communicate()
    assert out == "5 anna ws-12 4411\n"
    assert lock.is_held(state)


@pytest.mark.world("subprocess")
def test_lock_is_free_after_its_holder_was_killed(state: Path, open_journal: Open) -> None:
    """The committed rows remain."""
    holder = start_process("journal = opened(); journal.set_activity('app/a'); journal.flush(); print('held', flush=True); input()", state)
    assert holder.stdout is not None
    assert holder.stdout.readline() == "held\n"
    assert lock.is_held(state) is True
    with pytest.raises(Locked):
        open_journal()
    holder.send_signal(signal.SIGKILL)
    holder.communicate()
    assert lock.is_held(state) is False
    snapshot = load(state)
    assert snapshot is not None
    assert (snapshot.held, snapshot.operator and snapshot.operator.who, snapshot.operator and snapshot.operator.doing) == (False, "bob", "app/a")
    assert open_journal().lineage != "7c1e"


def test_writer_waits_for_a_reader_that_is_looking_at_the_lock(state, open_journal, monkeypatch):
    open_journal().close()
    with (state / lock.NAME).open() as reader:
        fcntl.flock(reader, fcntl.LOCK_SH)
        assert not lock.is_held(state)
        monkeypatch.setattr("time.sleep", lambda _: reader.close())
        with open_journal():
            assert (reader.closed, lock.is_held(state)) == (True, True)


def test_writer_that_loses_the_race_for_the_lock_names_the_winner(journal, open_journal, monkeypatch):
    monkeypatch.setattr(lock, "is_held", lambda _: False)
    monkeypatch.setattr(lock, "_WAIT_FOR_READERS", 0)
    with pytest.raises(Locked) as raised:
        open_journal(ids=FixedIds("bob", 7))
    assert raised.value.holder.who == "anna"


@pytest.mark.world("subprocess")
def test_concurrent_processes_lose_no_attempts(journal: Journal, begin: Begin, state: Path) -> None:
    """Four processes take the lock 25 times each, and each time record an attempt."""
    move = begin(journal)
    journal.close()
    code = f"""
        os.fork(), os.fork()  # four processes, with the imports of one
        seen = []
        while len(seen) < 25:
            try:
                journal = opened()
            except Locked:
                time.sleep(0.02)
                continue
            with journal:
                row = journal.attempt(journal.rows({move.id})[0], change, (change.inverse,), "1")
            seen.append(row.attempt)
        os.write(1, "".join(f"{{number}} " for number in seen).encode())  # one write, because they share the pipe
    """
    numbers = [int(word) for word in start_process(code, state).communicate()[0].split()]
    assert list(range(1, 101)) == sorted(numbers)
    db = sqlite3.connect(state / "journal.db")
    assert db.execute("SELECT attempt FROM rows WHERE n = 1").fetchall() == [(100,)]
    db.close()


def test_threads_of_one_process_share_the_journal(journal: Journal, begin: Begin) -> None:
    """Apps that move in parallel use one thread each."""
    journal.seed(plan_of(*(f"app{n}" for n in range(4))), lifecycle)
    rows = [journal.rows(begin(journal, subject=f"app/app{n}").id)[0] for n in range(4)]

    def record_attempts(n: int) -> None:
        for _ in range(25):
            rows[n] = journal.reply(journal.attempt(rows[n], CHANGE, (), "1"), "conflict")

    threads = [threading.Thread(target=record_attempts, args=(n,)) for n in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert rows == [journal.row(row.transition, 1) for row in rows]
    assert [row.attempt for row in rows] == [25] * 4


def test_thread_can_commit_while_another_one_is_stopped_at_its_commit(open_journal: Open, begin: Begin) -> None:
    """The lab stops threads there."""
    at_commit, may_continue = threading.Event(), threading.Event()
    continued: list[bool] = []

    def committed() -> None:
        if threading.current_thread().name == "stopped":
            at_commit.set()
            continued.append(may_continue.wait(10))

    journal = open_journal(committed=committed)
    journal.seed(plan_of("a", "b"), lifecycle)
    thread = threading.Thread(target=lambda: begin(journal), name="stopped")
    thread.start()
    assert at_commit.wait(10)
    begin(journal, subject="app/b")
    may_continue.set()
    thread.join()
    assert continued == [True]


def test_deleted_lock_file_does_not_allow_two_writers(state: Path, open_journal: Open) -> None:
    """The next command creates and locks a new file."""
    open_journal().close()
    (state / "lock").unlink()
    second = open_journal()
    with pytest.raises(Locked):
        open_journal()
    second.close()


def test_closed_journal_cannot_be_written(journal: Journal) -> None:
    """It can be closed again."""
    journal.close()
    journal.close()
    with pytest.raises(Exception, match="cannot be written"):
        journal.set_activity("anything")
