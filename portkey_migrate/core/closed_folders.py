"""Tells a missing file from one in a directory that this user may not enter. `Path.is_file` answers False for both.

`migrate` creates its directories with the mode 0700, so one command with sudo closes them to their operator.
"""

import os
import stat
from pathlib import Path

from portkey_migrate.core.errors import MigrateError, Usage
from portkey_migrate.core.hints import Hint
from portkey_migrate.core.text import shell_line


def has_file(folder: Path, name: str) -> bool:
    """Whether the directory has a regular file of that name."""
    refuse_closed(folder)
    return (folder / name).is_file()


def refuse_closed(folder: Path, error: type[MigrateError] = Usage) -> None:
    """Raises `error` if this user may not enter the directory or one above it, or if its disk fails. A missing directory is no error."""
    try:
        os.stat(f"{folder}/.")  # noqa: PTH116 - pathlib would drop the dot, which makes the system enter the directory
    except PermissionError:
        closed = next(path for path in (folder, *folder.parents, *folder.absolute().parents) if path.exists())
        status = closed.stat()
        why = f"{closed} belongs to user {status.st_uid} and has the mode {stat.S_IMODE(status.st_mode):04o}"
        hint = _how_to_open(folder, status.st_uid) if closed == folder else shell_line(["ls", "-ld", closed])
        raise error(f"{folder} cannot be read by user {os.geteuid()}", why=why, hint=hint) from None
    except FileNotFoundError, NotADirectoryError:
        return
    except OSError as failure:
        raise error(f"{folder} cannot be read", why=failure.strerror or "", hint=shell_line(["ls", "-ld", folder])) from None


def _how_to_open(folder: Path, owner: int) -> Hint:
    if owner == os.geteuid():
        return Hint(shell_line(["chmod", "700", folder]))
    return Hint(shell_line(["sudo", "chown", "-R", os.geteuid(), folder]), "if it should be yours")
