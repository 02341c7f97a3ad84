"""Whole copies of real files between two processes."""

from __future__ import annotations

import mmap
import os
import sqlite3
import stat
import threading
from typing import Any

import pytest

from portkey_migrate.volumes.volume_copy.frames import BLOCK, HEADER
from tests.volume_copy.processes import Copy, lines
from tests.volume_copy.volumes import describe, fill, write

pytestmark = pytest.mark.world("subprocess")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change owners")
def test_both_volumes_are_equal_after_the_last_pass(copy: Copy) -> None:
    fill(copy.source)
    os.mknod(copy.source / "socket", stat.S_IFSOCK)
    first = copy.send()
    assert first[-1]["sha256"] is None
    assert [line["warning"] for line in first if "warning" in line] == ["'socket' is a socket or a device and is not copied"]
    # On the target, the folder would inherit the ACL of its new parent.
    (copy.source / "names").rename(copy.source / "owned" / "names")
    before = describe(copy.source)
    del before["socket"]
    last = copy.send("--last")[-1]

    copy.receiver.terminate()
    received = lines(copy.receiver)[-1]
    assert describe(copy.target) == before
    assert last == received
    assert (last["phase"], last["pass"], len(last["sha256"])) == ("done", "last", 64)
    assert (copy.target / "sparse").stat().st_blocks * 512 < 1 << 20


def test_last_pass_sends_what_changed_and_deletes_what_is_gone(copy: Copy) -> None:
    for name in ("same", "changed", "deleted/file", "becomes-folder", "becomes-file/inside"):
        write(copy.source / name, name)
    copy.send()
    write(copy.source / "changed", "longer than before")
    (copy.source / "deleted" / "file").unlink()
    (copy.source / "deleted").rmdir()
    (copy.source / "becomes-folder").unlink()
    write(copy.source / "becomes-folder" / "inside", "new")
    (copy.source / "becomes-file" / "inside").unlink()
    (copy.source / "becomes-file").rmdir()
    write(copy.source / "becomes-file", "new")

    log = copy.send("--last")

    assert next(line for line in log if line["phase"] == "send")["files_total"] == 3
    assert describe(copy.target) == describe(copy.source)


def test_change_that_keeps_size_and_time_is_found(copy: Copy) -> None:
    write(copy.source / "file", "before")
    copy.send()
    write(copy.source / "file", "after!")
    copy.send("--last")
    assert (copy.target / "file").read_text() == "after!"


def test_log_files_of_sqlite_do_not_survive(copy: Copy) -> None:
    """A `-wal` file of the first pass would hide all rows that were written later."""
    database = sqlite3.connect(copy.source / "notes.db", isolation_level=None)
    database.execute("PRAGMA journal_mode=WAL")
    database.execute("CREATE TABLE notes (text TEXT)")
    database.execute("INSERT INTO notes VALUES ('first')")
    copy.send()
    assert (copy.target / "notes.db-wal").exists()
    database.executemany("INSERT INTO notes VALUES (?)", [("later",)] * 1000)
    database.close()

    copy.send("--last")

    assert [path.name for path in copy.target.iterdir()] == ["notes.db"]
    copied = sqlite3.connect(copy.target / "notes.db")
    assert copied.execute("SELECT count(*) FROM notes").fetchone() == (1001,)
    copied.close()


def test_writer_is_no_error_in_the_first_pass_but_in_the_last(copy: Copy) -> None:
    write(copy.source / "quiet", "x")
    stopped = threading.Event()

    def append() -> None:
        with (copy.source / "log").open("ab", buffering=0) as file:
            while not stopped.is_set():
                file.write(b"line\n")

    writer = threading.Thread(target=append)
    writer.start()
    try:
        copy.send()
        failed = copy.send("--last", status=1)
    finally:
        stopped.set()
        writer.join()
    assert (copy.target / "quiet").exists()
    assert "Something still writes to the volume" in failed[-1]["error"]
    assert copy.send("--last")[-1]["sha256"]


def test_empty_source_deletes_nothing_unless_allowed(copy: Copy) -> None:
    """Perhaps the wrong claim was mounted."""
    write(copy.target / "photo", "x")
    assert "The source is empty" in copy.send("--last", status=1)[-1]["error"]
    assert (copy.target / "photo").exists()
    copy.send("--last", "--allow-empty")
    assert list(copy.target.iterdir()) == []


def test_block_never_ends_within_a_frame(copy: Copy) -> None:
    """The first four files fill a block up to its last ten bytes."""
    sizes = [262_108, 262_108, 262_108, 262_110, 1000]
    assert BLOCK - sum(HEADER.size + size for size in sizes[:4]) == 10
    for number, size in enumerate(sizes):
        write(copy.source / str(number), os.urandom(size))
    copy.send("--last")
    assert describe(copy.target) == describe(copy.source)


def read_again(log: list[dict[str, Any]]) -> int:
    """The number of files that a pass has read to compare them."""
    return max(int(line["files_total"]) for line in log if line.get("phase") == "compare")


def test_last_pass_reads_only_what_has_changed_since_the_comparison(copy: Copy) -> None:
    """Both sides are new processes, as in two Pods."""
    copy.trust_new_files()
    for name in ("same", "changed", "deleted"):
        write(copy.source / name, name)
    first = copy.send("--compare")
    assert (first[-1]["pass"], first[-1]["sha256"], read_again(first)) == ("first", None, 3)
    write(copy.source / "changed", "CHANGED")  # with the same size and time
    (copy.source / "deleted").unlink()
    copy.stop_receiver()
    copy.start_receiver()
    assert (copy.target / "deleted").exists()

    last = copy.send("--last")

    assert read_again(last) == 1
    assert (copy.target / "changed").read_text() == "CHANGED"
    assert describe(copy.target) == describe(copy.source)


def test_file_that_changed_shortly_before_the_comparison_is_read_again(copy: Copy) -> None:
    """A write that was still running does not change the time again."""
    write(copy.source / "new", "x")
    copy.send("--compare")
    assert read_again(copy.send("--last")) == 1


def test_write_through_memory_is_found(copy: Copy) -> None:
    """The first write to a page changes the time of the file, later ones do not, until the page was written to the disk."""
    copy.trust_new_files()
    write(copy.source / "mapped", "a" * 8192)
    with (copy.source / "mapped").open("r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[0] = ord("b")
        copy.send("--compare")
        memory[0] = ord("c")
        last = copy.send("--last")
    assert read_again(last) == 1
    assert (copy.target / "mapped").read_bytes()[:2] == b"ca"
