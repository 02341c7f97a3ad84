"""The journal: an SQLite file that records every move. One process writes, others may read.

Only this package imports `sqlmodel`, and only it writes to `state/`, except for log.jsonl. Names are imported lazily, because importing SQLModel
takes a second and `migrate status` needs only `read.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from portkey_migrate.journal.queries import ReadOnlyJournal
    from portkey_migrate.journal.read import Snapshot, history, load
    from portkey_migrate.journal.rows import CheckRecord, NewRow, Pin, Row, Subject, Transition
    from portkey_migrate.journal.writer import Journal

__all__ = ["CheckRecord", "Journal", "NewRow", "Pin", "ReadOnlyJournal", "Row", "Snapshot", "Subject", "Transition", "history", "load"]

_MODULES = {
    "Journal": "writer",
    "Snapshot": "read",
    "ReadOnlyJournal": "queries",
    "history": "read",
    "load": "read",
    **dict.fromkeys(("CheckRecord", "NewRow", "Pin", "Row", "Subject", "Transition"), "rows"),
}


def __getattr__(name: str) -> Any:
    if name not in _MODULES:
        message = f"module {__name__!r} has no attribute {name!r}"
        raise AttributeError(message)
    from importlib import import_module

    return getattr(import_module(f"{__name__}.{_MODULES[name]}"), name)
