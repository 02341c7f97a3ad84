"""Whether the volume that is copied back is the one that was filled. After the loss of a disk, an app starts again on an empty folder.

The first line of the file `FILLED` is the mark. The second has the times of the proof by the clocks of both machines, and each further one is a
*place*: a checksum of the name and the inode of a folder. A folder that is renamed keeps the ctimes of its files, so only its place shows that.

Users can see the mark, and delete it. So the move also records *witnesses*: the inodes and birth times of its largest files. Neither a new volume
nor a restored backup has one of them.
"""

from __future__ import annotations

import errno
import json
import os
import time
from collections.abc import Iterator
from hashlib import sha256
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from . import disk
from .errors import CopyError
from .index import INODE, Index
from .plan import IS_FILE, Plan
from .tree import FILLED, FOLDER, ROOT, path_of

_CLOCK_OF_FILES = 5  # CLOCK_REALTIME_COARSE. The exact clock can be ahead of the ctime that a later change gets
_LONGEST_LINE = 1000
_WITNESSES = 8


class Proof(NamedTuple):
    """Nanoseconds. A file with an earlier ctime is as it was when both volumes were proved equal."""

    here: int  # on the volume with the mark
    there: int  # on the volume from which it was filled


def now() -> int:
    return time.clock_gettime_ns(_CLOCK_OF_FILES)


def write_mark(mark: str, index: Index, scanned_at: int | None) -> None:
    """Replaces the mark, also if the app has made it a link. `scanned_at`: when the sender began its scan."""
    Path(FILLED).unlink(missing_ok=True)
    Path(FILLED).write_text(f"{mark}\n", encoding="utf-8")
    os.chmod(FILLED, 0o644)
    size = os.lstat(FILLED).st_size
    try:
        with open(FILLED, "ab") as file:
            if scanned_at is not None:
                file.write(b"%d %d\n" % Proof(now(), scanned_at))
                file.writelines(place for _, place in _places(index))
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        os.truncate(FILLED, size)  # a copy back then reads all files


def _places(index: Index) -> Iterator[tuple[bytes, bytes]]:
    """The key of each folder, and its line in the mark."""
    for key, inode in index.rows(INODE, "entries INDEXED BY folders", f"kind = {FOLDER}"):
        if key != ROOT:
            yield key, sha256(inode + key).hexdigest()[:16].encode() + b"\n"


def _first_lines() -> list[str]:
    try:
        with open(FILLED, encoding="utf-8", errors="replace") as file:
            return [file.readline(_LONGEST_LINE).strip() for _ in range(2)]
    except FileNotFoundError:
        return ["", ""]


def read_mark() -> str:
    return _first_lines()[0]


def read_proof() -> Proof | None:
    """None for a volume without a mark, and for a mark without a proof, such as one that was passed on."""
    try:
        here, there = (min(max(int(word), 0), 1 << 62) for word in _first_lines()[1].split())
    except ValueError:
        return None
    return Proof(here, there)


def moved_folders(index: Index) -> Iterator[bytes]:
    """The keys of the folders that are not in their places of the mark."""
    index.database.executescript("DROP TABLE IF EXISTS places; CREATE TABLE places (place PRIMARY KEY) WITHOUT ROWID")
    with open(FILLED, "rb") as file:
        index.database.executemany("INSERT OR IGNORE INTO places VALUES (?)", zip(islice(file, 2, None)))
    return (key for key, place in _places(index) if not index.value("SELECT 1 FROM places WHERE place = ?", place))


def choose_witnesses(index: Index) -> str:
    largest = index.execute(f"SELECT key, {INODE} FROM entries WHERE {IS_FILE} ORDER BY size DESC LIMIT {_WITNESSES}")
    return json.dumps({inode.hex(): born for key, inode in largest if (born := disk.birth_time(path_of(key)))})


def has_witness(witnesses: str, index: Index) -> bool:
    """Whether one of these files is still there, with any name and any contents."""
    for inode, born in json.loads(witnesses or "{}").items():
        key = index.value(f"SELECT key FROM entries WHERE {INODE} = ?", bytes.fromhex(inode))
        if key and disk.birth_time(path_of(key)) == born:
            return True
    return False


def refuse_other_volume(expected: str, found: str, plan: Plan, state: str, *, has_witness: bool) -> None:
    """`expected` is "" for a volume that got no mark. It is refused if more than half of the bytes would go.

    So is a volume that has lost its mark, if it has a witness or if the copy only adds files. Any other one without its mark is always refused.
    """
    if expected and found == expected:
        return
    deleted, files, lost, total = plan.losses()
    accepted = Path(state, "accepted-without-mark")  # the app goes on writing, and the last pass is no time for new doubts
    if not found and (has_witness or not (deleted or sum(1 for _ in plan.changed_files()))):
        accepted.touch()
    lacks_mark = expected and (found or not accepted.exists())
    if files and (lacks_mark or 2 * lost > total):
        reason = f"its file {FILLED} is {'of another move' if found else 'missing'}" if lacks_mark else "most of its data is missing"
        what = f"This is not the volume that the move has filled: {reason}"
        raise CopyError(f"{what}. A copy would delete {deleted} of {files} files, and {lost:,} of {total:,} bytes", "other-volume")
