"""Whether the volume that is copied back is the one that was filled. After the loss of a disk, an app starts again on an empty folder."""

from __future__ import annotations

import os
from pathlib import Path

from . import OTHER_VOLUME
from .errors import CopyError
from .plan import Plan
from .tree import FILLED


def write_mark(mark: str) -> None:
    """Replaces the mark, also if the app has made it a link."""
    Path(FILLED).unlink(missing_ok=True)
    Path(FILLED).write_text(f"{mark}\n", encoding="utf-8")
    os.chmod(FILLED, 0o644)


def read_mark() -> str:
    try:
        return Path(FILLED).read_text(encoding="utf-8", errors="replace").strip()
    except FileNotFoundError:
        return ""


def time_of_mark() -> int | None:
    return os.lstat(FILLED).st_mtime_ns if os.path.lexists(FILLED) else None


def refuse_other_volume(expected: str, found: str, plan: Plan) -> None:
    """`expected` is "" for a volume that got no mark. It is refused if more than half of the bytes would go."""
    if expected and found == expected:
        return
    deleted, files, lost, total = plan.losses()
    if files and (expected or 2 * lost > total):
        reason = f"its file {FILLED} is {'of another move' if found else 'missing'}" if expected else "most of its data is missing"
        raise CopyError(f"{OTHER_VOLUME}: {reason}. A copy would delete {deleted} of {files} files, and {lost:,} of {total:,} bytes", "other-volume")
