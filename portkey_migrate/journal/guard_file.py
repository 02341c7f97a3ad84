"""`state/guard.json`: what `migrate guard` has told, what it has found wrong, and which apps can no longer be rolled back without loss.

It is not in the journal, because only the command that holds the lock writes there.
"""

import json
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

from portkey_migrate.core.syncing import replace_file
from portkey_migrate.journal import state_files
lazy from portkey_migrate.journal.rows import Transition

#: How the keys of two findings go on after the subject: the app does not answer, and a command has left it down.
DOWN, LEFT_DOWN = "down", "left-down"


class GuardRecord(NamedTuple):
    told: frozenset[str]  # the keys of the findings that people know
    rollback_ended: dict[str, tuple[str, str]]  # subject → when (ISO 8601) and why a rollback can lose data
    wrong: dict[str, tuple[str, str]] = {}  # noqa: RUF012 - never changed. The key of a finding of the last run → since when, and what
    changes: dict[str, tuple[str, str]] = {}  # noqa: RUF012 - never changed. Subject → when it was compared last, and what had changed

    def still_wrong(self, subject: str, moves: Iterable[Transition]) -> dict[str, tuple[datetime, str]]:
        """The same for one subject, by the end of the key, without what was found before its last transition."""
        latest = max((move.ended or move.begun for move in moves), default=None)
        own = {key.partition(":")[2]: found for key, found in self.wrong.items() if key.partition(":")[0] == subject}
        times = {key: (datetime.fromisoformat(at), what) for key, (at, what) in own.items()}
        return {key: found for key, found in times.items() if latest is None or found[0] >= latest}

    def why_ended(self, subject: str, moves: Iterable[Transition]) -> tuple[str, str]:
        """The same for one subject, ("", "") if there is no reason, or if the subject was rolled back since. `moves`: its transitions."""
        return since_last_rollback(self.rollback_ended.get(subject), moves)


def since_last_rollback(found: tuple[str, str] | None, moves: Iterable[Transition]) -> tuple[str, str]:
    ends = (move.ended for move in moves if move.direction == "back" and move.ended is not None)
    return ("", "") if found is None or any(end > datetime.fromisoformat(found[0]) for end in ends) else found


@contextmanager
def locked(state: Path) -> Iterator[bool]:
    """False: another `migrate guard` is running. Both would send the same messages."""
    with state_files.locked(state / "guard.lock") as fd:
        yield fd is not None


def load(state: Path) -> GuardRecord:
    """An unreadable file is treated as empty: the worst consequence is that people get a message twice."""
    try:
        values: Any = json.loads(state_files.read(state / "guard.json"))
        parts = (values["rollbackEnded"], values.get("wrong", {}), values.get("changes", {}))
        dated = ({str(key): (datetime.fromisoformat(at).isoformat(), str(what)) for key, (at, what) in part.items()} for part in parts)
        return GuardRecord(frozenset(map(str, values["told"])), *dated)
    except FileNotFoundError, ValueError, KeyError, TypeError, AttributeError:
        return GuardRecord(frozenset(), {})


def save(state: Path, record: GuardRecord) -> None:
    values = {"told": sorted(record.told), "rollbackEnded": record.rollback_ended, "wrong": record.wrong, "changes": record.changes}
    replace_file(state / "guard.json", json.dumps(values, indent=1).encode())
