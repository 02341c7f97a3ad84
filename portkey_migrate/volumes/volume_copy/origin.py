"""Whether the volume that is copied back is the one that was filled. After the loss of a disk, an app starts again on an empty folder."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

from . import OTHER_VOLUME
from .connection import CopyError
from .tree import FILLED, Entry, Tree


def write_mark(mark: str) -> None:
    """Replaces the mark, also if the app has made it a link."""
    Path(FILLED).unlink(missing_ok=True)
    Path(FILLED).write_text(f"{mark}\n", encoding="ascii")
    os.chmod(FILLED, 0o644)


def read_mark() -> str:
    try:
        return Path(FILLED).read_text(encoding="ascii", errors="replace").strip()
    except FileNotFoundError:
        return ""


def changed_since_mark(tree: Tree) -> list[str] | None:
    """The files that may differ from what was copied and compared. None: the volume has no mark."""
    if not os.path.lexists(FILLED):
        return None
    filled = os.lstat(FILLED).st_mtime_ns
    return [path for path, inode in tree.inodes.items() if inode.ctime >= filled]


def refuse_other_volume(expected: str, found: str, theirs: Sequence[Entry], ours: Sequence[Entry]) -> None:
    """`expected` is "" for a volume that got no mark. It is refused if more than half of the bytes would go."""
    their_sizes = {entry.path: entry.size for entry in theirs}
    files = [entry for entry in ours if entry.kind == "file"]
    deleted = sum(entry.path not in their_sizes for entry in files)
    lost, total = sum(max(entry.size - their_sizes.get(entry.path, 0), 0) for entry in files), sum(entry.size for entry in files)
    if files and (found != expected if expected else 2 * lost > total):
        reason = f"its file {FILLED} is {'of another move' if found else 'missing'}" if expected else "most of its data is missing"
        raise CopyError(f"{OTHER_VOLUME}: {reason}. A copy would delete {deleted} of {len(files)} files, and {lost:,} of {total:,} bytes")
