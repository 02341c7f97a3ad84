"""The mark of a half-written volume: the folder `WORK`. It is on the disk before the first change, and goes after the last one is."""

from __future__ import annotations

import os

from . import disk, earlier_releases
from .tree import ROOT, SCRATCH, WORK, Metadata

_NOTE = f"{WORK}/README"
_TEXT = "A copy to this volume is not complete, so its files do not belong together. Do not start an app on it. See: migrate status\n"
#: Tells a copy that has kept files from its start from one that began without.
UNTOUCHED = f"{WORK}/untouched"


def is_marked() -> bool:
    return os.path.lexists(WORK)


def mark(*, keeps: bool) -> None:
    if not is_marked():
        os.mkdir(WORK, 0o700)
    if keeps and not os.listdir(WORK):
        os.mkdir(UNTOUCHED)
    if not os.path.exists(_NOTE):
        disk.remove(earlier_releases.INCOMING)
        disk.replace_text(_NOTE, _TEXT)
        disk.sync_names(WORK.encode())
        disk.sync_names(ROOT)


def marked_at() -> int:
    """In nanoseconds. No file with an earlier ctime was written in place by this copy."""
    return os.stat(_NOTE).st_mtime_ns if os.path.exists(_NOTE) else 1 << 62


def clear(root: Metadata | None) -> None:
    """Everything else has to be on the disk. One rename removes the mark together with all records of the copy."""
    disk.remove(SCRATCH.encode())
    if is_marked():
        os.rename(WORK, SCRATCH)
        disk.remove(SCRATCH.encode())
    if root is not None:
        os.utime(ROOT, ns=(root.mtime, root.mtime))
    disk.sync_names(ROOT)
