"""Which cluster serves an app, and how it can be rolled back, from the effects that the journal has recorded. Nothing here queries a cluster."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from typing import Any, NamedTuple

from portkey_migrate.commands.report.status.report_rollback_end import RollbackEnd, k3s_is_destroyed
from portkey_migrate.core.model.effects import DONE_ON_LOST_COMPUTER
from portkey_migrate.core.model.tasks import ADOPTED, ALL_AT_ONCE, NOWHERE
from portkey_migrate.journal import outages

#: `Subject.serves` as a screen shows it. An app that was never routed elsewhere is served as before the migration.
CLUSTERS = {"": "K3s", "source": "K3s", "target": "Talos", "nobody": "nobody", NOWHERE: ""}


class OpenTransition(NamedTuple):
    """An unfinished transition with its rows."""

    transition: Any
    rows: Sequence[Any]

    @property
    def position(self) -> tuple[int, str]:
        """The number and name of the first row that is not done."""
        for number, row in enumerate(self.rows, 1):
            if row.done_at is None:
                return number, row.name
        return len(self.rows), "all steps done"

    @property
    def unconfirmed_row(self) -> Any | None:
        """The newest row that was sent and has no result, for example after a crash."""
        attempted = [row for row in self.rows if row.attempt and row.done_at is None]
        return attempted[-1] if attempted else None


def effect(row: Any) -> str:
    """The recorded effect of a row or of an entry check's result (`core/model/effects.py`)."""
    return str((row.item if hasattr(row, "item") else row.data).get("effect", ""))


def is_restored(row: Any) -> bool:
    """Whether a restore has recorded the result of a row, so that its true time is earlier and unknown."""
    return row.result is not None and row.result.message == DONE_ON_LOST_COMPUTER


def switch_unconfirmed(moving: OpenTransition | None) -> bool:
    """Whether this move has switched the traffic, and no check has confirmed yet that users reach the app."""
    rows = moving.rows if moving is not None else ()
    return any(row.attempt and effect(row).startswith("routes:") for row in rows) and not any(
        row.done_at and effect(row).startswith("serves:") for row in rows
    )


def rollback_note(snapshot: Any, subject: Any, serves: str, moving: OpenTransition | None, end: RollbackEnd | None) -> str:
    """How the app can be rolled back. It says nothing about data, because that needs a recorded check."""
    if moving is not None and moving.transition.direction == "back":
        return "rollback is running"
    if snapshot.means(subject, "one_way") or snapshot.finish:
        return "not possible"
    if serves == "Talos":
        how = "with migrate rollback all" if subject.strategy == ALL_AT_ONCE else "with migrate rollback"
        how = "by hand" if subject.method == ADOPTED else how
        how = f"after {end.needs} was rolled back" if end is not None and end.needs else how
        return "not possible" if k3s_is_destroyed(snapshot) else how
    if moving is None:
        return "" if snapshot.means(subject, "first") else "still on K3s"
    return "with migrate rollback" if moving.transition.outcome == "parked" else "automatic if a step fails"


def outage(transitions: Sequence[Any], now: datetime) -> tuple[datetime | None, float]:
    """Since when the app is down (None: it is not), and the length of its newest outage in seconds."""
    newest = next(reversed(outages.outages(transitions)), None)
    if newest is None:
        return None, 0.0
    return (newest.since if newest.until is None else None), newest.seconds(now)
