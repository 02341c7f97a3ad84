"""Whole copies of real files between two processes."""

import mmap
import os
import shutil
import sqlite3
import stat
import threading

import pytest

from portkey_migrate.data.copy.volume_copy.blocks import BLOCK, SEGMENT
from portkey_migrate.data.copy.volume_copy.tree import WORK
from tests.data.volume_copy.processes import SMALL_STEPS, TRUST_NEW_FILES, Copy
from tests.data.volume_copy.test_reserve import on_disk_with
from tests.data.volume_copy.volumes import change, describe, fill, write

pytestmark = pytest.mark.world("subprocess", "sleep")


@pytest.fixture
def trusting(tmp_path):
    """A copy for which each file has been at rest for long."""
    (tmp_path / "source").mkdir()
    with Copy(tmp_path / "source", tmp_path / "target", tmp_path, at_rest=TRUST_NEW_FILES) as copy:
        yield copy


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change owners")
def test_both_volumes_are_equal_after_the_last_pass(copy):
    fill(copy.source)
    os.mknod(copy.source / "socket", stat.S_IFSOCK)
    first = copy.send("early")
    assert (first["sha256"], first.get("warnings")) == (None, None)
    # On the target, the folder would inherit the ACL of its new parent.
    (copy.source / "names").rename(copy.source / "owned" / "names")
    before = describe(copy.source)
    del before["socket"]

    last = copy.send("last")

    assert describe(copy.target) == before
    assert len(last["sha256"]) == 64
    assert copy.receiver.new_lines()[-1]["sha256"] == last["sha256"]
    assert (copy.target / "sparse").stat().st_blocks * 512 < 16 << 10


def test_holes_are_neither_read_nor_sent(copy):
    os.truncate(write(copy.source / "image", ""), 4 << 30)
    change(copy.source / "image", 3 << 30, b"data")
    last = copy.send("last")
    assert last["read_bytes"] + last["sent_bytes"] < 2 << 20
    with (copy.target / "image").open("rb") as file:
        assert (os.pread(file.fileno(), 6, (3 << 30) - 1), os.fstat(file.fileno()).st_size) == (b"\0data\0", 4 << 30)


@pytest.mark.parametrize("cores", [1, 8])
def test_last_pass_sends_only_the_blocks_that_have_changed(copy, cores):
    copy.sender.prelude = f"import os; os.sched_getaffinity = lambda _: range({cores})"
    copy.start_sender()
    write(copy.source / "database", os.urandom(SEGMENT + 3 * BLOCK + 10))
    copy.send("early")
    for offset in (5, SEGMENT - 1, SEGMENT + 3 * BLOCK + 9):  # the second one is in two segments, and the third makes the file longer
        change(copy.source / "database", offset, b"xx")
    assert copy.send("last")["sent_bytes"] < 4 * BLOCK
    assert describe(copy.target) == describe(copy.source)


def test_file_that_is_written_while_it_is_read_is_a_base_for_the_last_pass(copy):
    write(copy.source / "database", os.urandom(8 << 20))
    write(copy.source / "quiet", "x")
    stopped = threading.Event()

    def work() -> None:
        while not stopped.wait(0.0005):
            change(copy.source / "database", 4 << 20, os.urandom(8))

    writer = threading.Thread(target=work)
    writer.start()
    try:
        copy.send("early")
        second = copy.send("early")
        while "error" not in (failed := copy.result("last")):  # the thread has not had its turn
            pass
    finally:
        stopped.set()
        writer.join()
    assert (failed["reason"], failed["error"][:22]) == ("still-written", "'database' has changed")
    assert max(second["sent_bytes"], copy.send("last")["sent_bytes"]) < 2 * BLOCK
    assert describe(copy.target) == describe(copy.source)


def test_renamed_folder_is_not_sent_again(copy):
    for number in range(20):
        write(copy.source / "old" / f"photo-{number}", os.urandom(10_000 * number))
    copy.send("early")
    (copy.source / "old").rename(copy.source / "new")
    assert copy.send("last")["sent_bytes"] < 10_000
    assert describe(copy.target) == describe(copy.source)


def test_log_files_of_sqlite_do_not_survive(copy):
    """A `-wal` file of the first pass would hide all rows that were written later."""
    database = sqlite3.connect(copy.source / "notes.db", isolation_level=None)
    database.execute("PRAGMA journal_mode=WAL")
    database.execute("CREATE TABLE notes (text TEXT)")
    database.execute("INSERT INTO notes VALUES ('first')")
    copy.send("early")
    assert (copy.target / "notes.db-wal").exists()
    database.executemany("INSERT INTO notes VALUES (?)", [("later",)] * 1000)
    database.close()

    copy.send("last")

    assert [path.name for path in copy.target.iterdir()] == ["notes.db"]
    copied = sqlite3.connect(copy.target / "notes.db")
    assert copied.execute("SELECT count(*) FROM notes").fetchone() == (1001,)
    copied.close()


def test_name_that_alternates_between_file_and_folder_is_left_for_the_next_pass(copy):
    stopped = threading.Event()

    def alternate() -> None:
        while not stopped.is_set():
            write(copy.source / "name", os.urandom(2 * BLOCK)).unlink()
            shutil.rmtree(write(copy.source / "name" / "inside", "x").parent)

    write(copy.source / "quiet", "x")
    writer = threading.Thread(target=alternate)
    writer.start()
    try:
        for _ in range(8):
            copy.send("early")
    finally:
        stopped.set()
        writer.join()
    copy.send("last")
    assert describe(copy.target) == describe(copy.source)


def test_throwaway_copy_can_be_used_after_each_early_pass(tmp_path):
    """PostgreSQL refuses a top folder that others may read."""
    (tmp_path / "source").mkdir(mode=0o700)
    copy = Copy(tmp_path / "source", tmp_path / "target", tmp_path)
    copy.receiver.prelude = on_disk_with(50)
    with copy:
        for text in ("first", "second"):
            write(copy.source / "rows", text)
            copy.send("early", throwaway=100)
            assert describe(copy.target) == describe(copy.source)
            assert ([path.name for path in copy.target.iterdir()], stat.S_IMODE(copy.target.stat().st_mode)) == (["rows"], 0o700)


def test_source_that_is_too_large_for_a_throwaway_copy_is_only_measured(copy):
    write(copy.source / "film", "x" * 101)
    assert copy.send("early", throwaway=100)["bytes"] == 101
    assert list(copy.target.iterdir()) == []


def test_empty_source_deletes_nothing_unless_allowed(copy):
    """Perhaps the wrong claim was mounted."""
    write(copy.target / "photo", "x")
    assert copy.result("last")["reason"] == "source-is-empty"
    assert [path.name for path in copy.target.iterdir()] == ["photo"]
    copy.send("last", allow_empty=True)
    assert list(copy.target.iterdir()) == []


@pytest.mark.usefixtures("recorded_changes")
def test_last_pass_reads_only_what_has_changed_also_after_a_restart(trusting):
    for name in ("same", "changed", "deleted"):
        write(trusting.source / name, name)
    assert trusting.send("early")["read_bytes"] == len("samechangeddeleted")
    write(trusting.source / "changed", "CHANGED")  # with the same size and time
    (trusting.source / "deleted").unlink()
    trusting.start_receiver()
    trusting.start_sender()

    assert trusting.send("last")["read_bytes"] == len("CHANGED")

    assert describe(trusting.target) == describe(trusting.source)


def test_file_that_changed_shortly_before_a_pass_is_read_again(copy):
    """A write that was still running, or one in the same tick of the clock, does not change the time again."""
    write(copy.source / "new", "x")
    copy.send("early")
    assert copy.send("last")["read_bytes"] == 1


def test_write_through_memory_is_found(trusting):
    """The first write to a page changes the time of the file, later ones do not, until the page was written to the disk."""
    write(trusting.source / "mapped", "a" * 8192)
    with (trusting.source / "mapped").open("r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[0] = ord("b")
        trusting.send("early")
        memory[0] = ord("c")
        trusting.send("last")
    assert (trusting.target / "mapped").read_bytes()[:2] == b"ca"


def test_file_that_somebody_has_changed_on_the_target_is_repaired(trusting):
    write(trusting.source / "small", "right")
    write(trusting.source / "large", os.urandom(3 * BLOCK))
    trusting.send("early")
    write(trusting.target / "small", "wrong")
    write(trusting.target / "large", os.urandom(3 * BLOCK))
    trusting.send("last")
    assert describe(trusting.target) == describe(trusting.source)


def test_name_outside_the_volume_keeps_its_contents(copy, tmp_path):
    """A host folder can share its files with another one."""
    os.link(write(copy.target / "film", bytes(3 * BLOCK), mtime=1), tmp_path / "outside")
    write(copy.source / "film", b"x" + bytes(3 * BLOCK - 1))
    copy.send("last")
    assert ((tmp_path / "outside").read_bytes()[:1], (copy.target / "film").read_bytes()[:1]) == (b"\0", b"x")


def test_folder_that_is_sorted_on_the_disk_grows_and_shrinks(tmp_path):
    copy = Copy(tmp_path / "source", tmp_path / "target", tmp_path)
    copy.sender.prelude = copy.receiver.prelude = SMALL_STEPS
    copy.source.mkdir()
    with copy:
        for numbers in (range(1023), range(0, 1200, 2), range(140, 143)):
            for path in {*copy.source.iterdir()} - {write(copy.source / str(number), "x") for number in numbers}:
                path.unlink()
            copy.send("last")
            assert describe(copy.target) == describe(copy.source)


def test_volume_is_marked_from_the_first_change_to_the_end_of_the_last_pass(copy):
    def is_marked():
        return (copy.target / WORK).exists()

    write(copy.source / "file", "x")
    assert (is_marked(), list(copy.target.iterdir())) == (False, [])
    copy.send("early")
    assert (is_marked(), "Do not start an app" in (copy.target / WORK / "README").read_text()) == (True, True)
    copy.send("last")
    assert not is_marked()
