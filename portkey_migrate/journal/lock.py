"""Allows only one operator at a time, with `flock` on the file state/lock.

The kernel releases the lock when its holder dies, so there is no lease that could expire during a pause. A holder that hangs has to be killed. The
database file is not used for the lock, because closing a descriptor of it would release the locks of SQLite.

The holder also has an open-file-description lock on the same file. Readers query it with F_OFD_GETLK to see whether the lock is held. They cannot
try a shared flock instead, because that could make a writer fail. Systems other than Linux do not have these locks; there `is_held` returns None.
"""

from __future__ import annotations

import fcntl
import json
import os
import struct
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Final

from portkey_migrate.core.errors import Locked
from portkey_migrate.journal import state_files

NAME: Final = "lock"
_HAS_OFD_LOCKS: Final = hasattr(fcntl, "F_OFD_SETLK")
_FLOCK: Final = "hhqqi4x"  # struct flock on 64-bit Linux: type, whence, start, len, pid
_TRIES: Final = 200


@dataclass(frozen=True)
class Holder:
    """Who holds the lock, or held it last."""

    who: str
    host: str
    pid: int
    since: datetime  # when the lock was taken
    doing: str = ""


def _read_holder(state: Path) -> Holder | None:
    """The holder, as written to the lock file. None if it was not written yet."""
    try:
        data = json.loads(state_files.read(state / NAME))
        return Holder(data["who"], data["host"], data["pid"], datetime.fromisoformat(data["since"]))
    except (OSError, ValueError, KeyError, TypeError):
        return None


def locked_error(state: Path, row: Holder | None) -> Locked:
    """The error that names the holder. `row`: the holder in the journal, which also says what they do, but may be the previous one."""
    holder = None
    for _ in range(_TRIES):
        holder = _read_holder(state)
        if holder is not None:
            break
        os.sched_yield()  # the holder writes its name some microseconds after it takes the lock
    if holder is None or (row is not None and (row.pid, row.since) == (holder.pid, holder.since)):
        holder = row
    if holder is None:
        return Locked("another operator is moving this cluster", why="their name cannot be read yet", hint="migrate status")
    return Locked(
        "another operator is moving this cluster",
        why=f"{holder.who}@{holder.host} (pid {holder.pid}) since {holder.since:%Y-%m-%d %H:%M:%S} UTC{': ' if holder.doing else ''}{holder.doing}",
        hint="migrate status",
        **vars(holder),
    )


@contextmanager
def held(state: Path, holder: Holder, in_journal: Callable[[], Holder | None] = lambda: None) -> Iterator[None]:
    """Holds the lock, or raises `Locked` without waiting. `in_journal`: reads the other holder for that error."""
    while True:
        with state_files.locked(state / NAME) as fd:
            if fd is None:
                raise locked_error(state, in_journal())
            if not _is_same_file(fd, state / NAME):
                continue  # the file was removed meanwhile, so another process would lock a new one
            os.fchmod(fd, 0o600)
            content = json.dumps({"who": holder.who, "host": holder.host, "pid": holder.pid, "since": holder.since.isoformat()}).encode()
            os.ftruncate(fd, 0)
            os.pwrite(fd, content, 0)
            if _HAS_OFD_LOCKS:
                fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack(_FLOCK, fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))
            yield
            return


def _is_same_file(fd: int, path: Path) -> bool:
    try:
        return os.path.samestat(os.fstat(fd), path.stat())
    except FileNotFoundError:
        return False


def is_held(state: Path) -> bool | None:
    """Whether the lock is held. None: this system cannot tell."""
    if not _HAS_OFD_LOCKS:
        return None
    try:
        fd = state_files.opened(state / NAME, os.O_RDONLY)
    except OSError:
        return False
    try:
        reply = fcntl.fcntl(fd, fcntl.F_OFD_GETLK, struct.pack(_FLOCK, fcntl.F_RDLCK, os.SEEK_SET, 0, 0, 0))
        return bool(struct.unpack(_FLOCK, reply)[0] != fcntl.F_UNLCK)
    finally:
        os.close(fd)
