"""Refuses files with credentials that other users of this machine can read."""

from __future__ import annotations

import os
from pathlib import Path

from portkey_migrate.core.errors import Usage
from portkey_migrate.core.text import shell_line, shell_word


def require_private(path: Path) -> None:
    """Raises `Usage` with a command that fixes the permissions. Follows symbolic links. A missing file is not an error here."""
    try:
        state = path.stat()
    except OSError:
        return
    me = os.geteuid()
    # Some files of root are readable by their group on purpose: the kubeconfig of a K3s server, a Secret in a Pod.
    if not state.st_mode & (0o037 if state.st_uid == 0 != me else 0o077):
        return
    can_change = me in (0, state.st_uid)
    mode = 700 if path.is_dir() else 600
    raise Usage(
        f"{path} contains credentials, and other users of this machine can read it (mode {state.st_mode & 0o777:04o})",
        why="" if can_change else "it belongs to another user; make your own copy outside of any Git repository, and name that one instead",
        hint=shell_line(["chmod", mode, path]) if can_change else copy_command(path),
    )


def copy_command(path: Path) -> str:
    """Gives this user a private copy. It is outside the folder of the plan, which may be in Git."""
    return f"install -D -m 600 -o {os.geteuid()} {shell_word(path)} ~/.kube/{shell_word(path.name)}"
