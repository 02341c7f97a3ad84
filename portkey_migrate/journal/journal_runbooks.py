"""Stores the rollback runbooks in state/undo/, one page for each subject.

A page is replaced with an atomic rename and synced to disk before a step is sent. So it is complete and up to date even after a crash.
"""

from __future__ import annotations

import re
from pathlib import Path

from portkey_migrate.journal import state_files


def page_of(state: Path, subject: str) -> Path:
    """For example state/undo/app-speedtest.md. Characters that could lead out of the folder become underscores."""
    return state / "undo" / (re.sub(r"[^A-Za-z0-9._-]", "_", subject.replace("/", "-", 1)) + ".md")


def write(state: Path, subject: str, text: str) -> Path:
    page = page_of(state, subject)
    state_files.make_folder(page.parent)
    state_files.replace(page, text.encode())
    return page


def remove(state: Path, subject: str) -> None:
    page_of(state, subject).unlink(missing_ok=True)
