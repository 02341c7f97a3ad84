"""Allows only one operator at a time, with `flock` on the file state/lock.

The kernel releases the lock when its holder dies, so there is no lease that could expire during a pause. A holder that hangs has to be killed. The
database file is not used for the lock, because closing a descriptor of it would release the locks of SQLite.

A reader sees whether the lock is held by taking it shared for a moment, and a writer waits for such a reader
(docs/decisions/0113-the-same-code-on-linux-and-macos.md).
"""

import fcntl
import json
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Final

lazy import filelock  # `status` uses this module, and takes no lock

from portkey_migrate.core.errors import Holder, Locked
from portkey_migrate.journal import state_files

NAME: Final = "lock"
_WAIT_FOR_READERS: Final = 5.0  # seconds; a reader needs microseconds, unless a busy computer interrupts it
_TRIES: Final = 200


def _read_holder(state: Path) -> Holder | None:
    """The holder, as written to the lock file. None if it was not written yet."""
    try:
        data = json.loads(state_files.read(state / NAME))
        return Holder(data["who"], data["host"], data["pid"], datetime.fromisoformat(data["since"]))
    except OSError, ValueError, KeyError, TypeError:
        return None


def locked_error(state: Path, row: Holder | None) -> Locked:
    """The error that names the holder. `row`: the holder in the journal, which also says what they do, but may be the previous one."""
    holder = None
    for _ in range(_TRIES):
        if holder := _read_holder(state):
            break
        os.sched_yield()  # the holder writes its name some microseconds after it takes the lock
    if holder is None or (row is not None and (row.pid, row.since) == (holder.pid, holder.since)):
        holder = row
    why = "their name cannot be read yet"
    if holder is not None:
        why = f"{holder.who}@{holder.host} (pid {holder.pid}) since {holder.since:%Y-%m-%d %H:%M:%S} UTC{': ' if holder.doing else ''}{holder.doing}"
    return Locked("another operator is moving this cluster", why=why, hint="migrate status", holder=holder)


@contextmanager
def held(state: Path, holder: Holder, in_journal: Callable[[], Holder | None] = lambda: None) -> Iterator[None]:
    """Holds the lock, or raises `Locked` without waiting for its holder. `in_journal`: reads the other holder for that error."""
    if is_held(state):  # this also refuses a link or a device in place of the file
        raise locked_error(state, in_journal())
    # Without a fallback, because a lock that is only a file would outlive a killed command.
    lock = filelock.FileLock(state / NAME, mode=0o600, thread_local=False, fallback_to_soft=False, on_acquired=partial(_write_holder, holder))
    try:
        acquired = lock.acquire(timeout=_WAIT_FOR_READERS)
    except filelock.Timeout:
        raise locked_error(state, in_journal()) from None
    with acquired:
        yield


def _write_holder(holder: Holder, fd: int) -> None:
    content = json.dumps({"who": holder.who, "host": holder.host, "pid": holder.pid, "since": holder.since.isoformat()}).encode()
    os.fchmod(fd, 0o600)
    os.ftruncate(fd, 0)
    os.pwrite(fd, content, 0)


def is_held(state: Path) -> bool:
    """Whether a command holds the lock. Readers do not mistake each other for one, and create no file."""
    try:
        fd = state_files.opened(state / NAME, os.O_RDONLY)
    except OSError:
        return False
    try:
        fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    finally:
        os.close(fd)
    return False
