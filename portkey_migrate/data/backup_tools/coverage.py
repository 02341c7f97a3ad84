"""The last good backup of a claim, and how old its schedule lets it become."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import NamedTuple

import durationpy

from portkey_migrate.core.model import value_at
from portkey_migrate.inspection.assignment.objects import ClusterObjects, Object
from portkey_migrate.inspection.storage.schedules import scheduled_runs
from portkey_migrate.systems.kube.clients import Client

_WITHOUT_SCHEDULE = timedelta(days=2)


@dataclass(frozen=True)
class BackupCommand:
    """The command that makes a backup now."""

    client: Client
    namespace: str
    arguments: Sequence[str]


@dataclass(frozen=True)
class Coverage:
    """What one tool has saved of one claim."""

    tool: str
    claim: str  # namespace/name
    last: datetime | None  # of the newest backup that has its data
    schedules: tuple[str, ...] = ()  # on which the next ones are made. (): none follows by itself
    since: datetime | None = None  # when the schedule began to apply
    problem: str = ""  # why there is no newer one
    command: BackupCommand | None = None
    failing_job: str = ""  # the kind and name of what should have made a newer one
    servers: tuple[str, ...] = ()  # the host names or IP addresses at which it is stored, as far as objects show them

    def limit(self, now: datetime, zone: str = "") -> timedelta:
        """The age at which two runs were missed. `zone`: that of the home. No object says whether a schedule means it, or UTC."""
        start = self.last or self.since or now
        return min((_limit(schedule, start, zone) for schedule in self.schedules), default=_WITHOUT_SCHEDULE)

    def is_fresh(self, now: datetime, zone: str = "") -> bool:
        return self.last is not None and now - self.last <= self.limit(now, zone)

    def is_overdue(self, now: datetime, zone: str = "") -> bool:
        """Whether a schedule has promised a newer backup."""
        return bool(self.schedules) and now - (self.last or self.since or now) > self.limit(now, zone)


class Tool(NamedTuple):
    kinds: tuple[str, ...]  # those of its own that it reads
    coverage: Callable[[ClusterObjects], Iterator[Coverage]]


def time_at(manifest: Object, path: str = "metadata.creationTimestamp") -> datetime | None:
    """None: the field has no time with a zone."""
    try:
        time = datetime.fromisoformat(str(value_at(manifest, path)))
    except ValueError:
        return None
    return time if time.tzinfo else None


def _limit(schedule: str, ended: datetime, zone: str) -> timedelta:
    with suppress(durationpy.DurationError):  # then it is a line of cron
        return 2 * durationpy.from_str(schedule.removeprefix("@every").strip()) or _WITHOUT_SCHEDULE
    readings = [schedule, *([f"CRON_TZ={zone} {schedule}"] if zone else [])]
    return max(filter(None, (_second_run(reading, ended) for reading in readings)), default=_WITHOUT_SCHEDULE)


def _second_run(schedule: str, ended: datetime) -> timedelta | None:
    """The age of a backup at which the second run after it should have ended. That run gets as much time as this backup took after its own start."""
    following = scheduled_runs(schedule, ended, 2)
    previous = scheduled_runs(schedule, ended + timedelta(seconds=1), 1, before=True)
    if not following or not previous:
        return None
    first, second = following
    return second - ended + min(ended - previous[0], second - first)
