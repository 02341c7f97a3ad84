"""Why a pass ends early."""

from __future__ import annotations

import errno
import os
import sqlite3
from typing import Any

NO_ROOM, NO_ROOM_TO_KEEP = "no-room", "no-room-to-keep"
KEPT_IS_MISSING = "kept-is-missing"


class CopyError(Exception):
    """The copy cannot go on without somebody who changes something. The text says what, and `fields` is the line for the log."""

    def __init__(self, error: str, reason: str = "failed", **details: Any) -> None:
        super().__init__(error)
        self.fields = {"error": error, "reason": reason, **details}


class ConnectionLost(Exception):
    """The copy can go on with a new connection."""


class Cancelled(Exception):
    """The request for the running pass was changed or withdrawn."""


def shown(path: str | bytes) -> str:
    """A path for a message. Its middle is left out if it is long."""
    text = os.fsdecode(path).removeprefix("./")
    return repr(text if len(text) <= 160 else f"{text[:60]}...{text[-97:]}")  # noqa: PLR2004 - two lines of a screen


def explained(error: CopyError | OSError | sqlite3.Error, side: str, *, keeps: bool = False) -> CopyError:
    """`side`: sender or receiver. `keeps`: whether earlier versions of files take up room."""
    if isinstance(error, CopyError):
        return error
    if isinstance(error, sqlite3.Error):
        return CopyError(f"The index of the {side} cannot be used: {error}")
    if error.errno in (errno.ENOSPC, errno.EDQUOT):
        return CopyError(f"The volume of the {side} is full", NO_ROOM_TO_KEEP if keeps else NO_ROOM)
    if error.errno == errno.EXDEV and error.filename2:
        what = f"{shown(error.filename)} cannot be linked or renamed to {shown(error.filename2)}, which the {side} has on another mount"
        return CopyError(f"{what}. Where the app runs, replace a hard link between them by a copy, or move the file back")
    where = f": {shown(error.filename)}" if isinstance(error.filename, str | bytes) else ""
    return CopyError(f"{error.strerror or error}{where} (on the {side})")
