"""Measures how much was written since the switchover: the data that a rollback has to keep, or loses.

What cannot be measured is named, and never counted as 0. No failure here prevents a rollback or a move.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.model.results import CheckResult, Details, ok, skip
from portkey_migrate.core.sizes import size_text
from portkey_migrate.data.databases.checks import CountedRows
from portkey_migrate.data.databases.counts import COUNTED, count_again
from portkey_migrate.journal.rows import CheckRecord, Subject
from portkey_migrate.moves.recorded.rollback_rows import is_switchover
from portkey_migrate.moves.subjects.subjects import Subjects
from portkey_migrate.systems.ceph import ceph_of

NAME = "written-since-switchover"
_QUERY_TIMEOUT = 15.0  # seconds; a rollback must not wait long for a database that hangs


@dataclass(frozen=True)
class _Blocks(Details):
    bytes: int


@dataclass(frozen=True)
class _Rows(Details):
    more_rows: int
    fewer_rows: int


class Part(NamedTuple):
    """One kind of data."""

    text: str  # the amount, or what was not measured and why
    amount: Details | None = None  # None: it was not measured


def measure(subjects: Subjects, subject: Subject, context: Context) -> CheckRecord | None:
    """A record for the journal. None: the subject was not switched over, or it keeps no data."""
    started_rows = subjects.started_rows(subject, subjects.full_lifecycle(subject).rollback_state)
    switchover = next((row for _, row in reversed(started_rows) if is_switchover(row)), None)
    if switchover is None or context.inventory is None or subjects.method(subject).guarantee.data == "none":
        return None
    result = written(context, context.inventory)
    return CheckRecord(subject.id, NAME, result, subjects.ports.clock.now(), switchover.transition, data={"effect": "written:target"})


def written(context: Context, inventory: AppInventory) -> CheckResult:
    """What was written while the app ran on the target."""
    parts = [*_volumes(context, inventory), *_databases(context, inventory), *_shares(inventory)]
    measured = [part for part in parts if part.amount is not None]
    rest = ", ".join(part.text for part in parts if part.amount is None)
    text = "; ".join(filter(None, (", ".join(part.text for part in measured), f"not measured for {rest}" if rest else "")))
    result = ok(text, cluster="target") if measured else skip(text or "not measured", cluster="target")
    for part in measured:
        result = result.having(details=part.amount)
    return result


def _volumes(context: Context, inventory: AppInventory) -> Iterator[Part]:
    """What `rbd diff` reports since the restore point from the outage. No app wrote between that restore point and the switchover."""
    if not inventory.images:
        return
    snapshots = dict(change.ref.name.partition("@")[::2] for change in context.changes.values() if change.ref.kind == "Snapshot")
    if any(volume.image not in snapshots for volume in inventory.images):
        yield Part("volumes (no snapshot)")
        return
    try:
        count = sum(ceph_of(context).changed_bytes(volume.pool, volume.image, since=snapshots[volume.image]) for volume in inventory.images)
    except (MigrateError, KeyError) as error:
        yield Part(f"volumes ({error})")
        return
    yield Part(f"at most about {size_text(count)}", _Blocks(count))


def _databases(context: Context, inventory: AppInventory) -> Iterator[Part]:
    """Compares each table with the count before the app was stopped on the source."""
    if not inventory.databases:
        return
    counted = CountedRows.of(context.results.get(COUNTED))
    if counted is None or not counted.rows:
        yield Part("database rows (not counted before the move)")
        return
    before = counted.rows
    try:
        now = count_again(context, "target", before, timeout=_QUERY_TIMEOUT)
    except (MigrateError, KeyError) as error:
        yield Part(f"database rows ({error})")
        return
    changes = [now.get(table, 0) - before.get(table, 0) for table in {*before, *now}]
    more, fewer = sum(n for n in changes if n > 0), -sum(n for n in changes if n < 0)
    # Changed rows, and rows that were added and deleted again, do not change the count.
    lost = f", and {fewer:,} fewer in other tables" if fewer else ""
    yield Part(f"{more:,} more database rows{lost}", _Rows(more, fewer))


def _shares(inventory: AppInventory) -> Iterator[Part]:
    if inventory.shares:
        yield Part("files on NFS")
    if inventory.copied:
        yield Part("files on copied volumes")
    elif not inventory.shares and len(inventory.images) < len(inventory.volumes):
        yield Part("volumes outside of Ceph")
