"""Looks zones up in the time zone database: the name of the zone that a clock follows, and the file of a zone."""

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path
from zoneinfo import TZPATH, ZoneInfo, available_timezones

from portkey_migrate.core.errors import Blocked

UTC_ZONE = "Etc/UTC"
_YEAR = timedelta(weeks=53)
#: Before there were zones, each city had its own mean time. That tells most zones apart which have the same rules today.
_BEFORE_ZONES = datetime(1800, 1, 1, tzinfo=UTC)


@cache
def zone_names() -> frozenset[str]:
    """`localtime` is a link to the zone of this computer, which says nothing about K3s."""
    return frozenset(available_timezones() - {"localtime", "Factory"})


def is_utc(zone: str) -> bool:
    return zone.removeprefix("Etc/") in ("UTC", "UCT", "GMT", "Universal", "Zulu")


def telling_moments(now: datetime) -> list[datetime]:
    """The moments at which a clock shows its zone: each week of the last year for summer time, and some of earlier years."""
    today = now.astimezone(UTC).replace(microsecond=0)
    summers = [datetime(year, 7, 1, tzinfo=UTC) for year in range(1970, today.year - 1, 3)]
    return [_BEFORE_ZONES, *summers, *(today - timedelta(days=days) for days in range(0, _YEAR.days, 7))]


def second_of_week(moment: datetime, zone: str) -> int:
    """What a clock in the zone shows, as the seconds since Sunday began."""
    local = moment.astimezone(ZoneInfo(zone))
    return ((local.isoweekday() % 7 * 24 + local.hour) * 60 + local.minute) * 60 + local.second


def zone_with(readings: Mapping[datetime, int], now: datetime) -> str:
    """The zone that fits each `second_of_week` of the last year; "" if none does. Older ones only rank, because databases differ in them."""
    misses = {}
    for zone in zone_names():
        if all(second_of_week(moment, zone) == second for moment, second in readings.items() if moment > now - _YEAR):
            misses[zone] = sum(second_of_week(moment, zone) != second for moment, second in readings.items())
    main = _listed_in("zone1970.tab") | {UTC_ZONE}
    of_countries = _listed_in("zone.tab")
    return min(misses, key=lambda zone: (misses[zone], zone not in main, zone not in of_countries, zone), default="")


def zone_file(zone: str) -> Path:
    """The file that a machine in this zone has as /etc/localtime."""
    if file := _in_database(zone):
        return file
    raise Blocked(f"this computer has no file for the time zone {zone}", why="install or update the package tzdata of its operating system")


def _listed_in(table: str) -> set[str]:
    """The zones in a table of the database, which leaves out their outdated names."""
    file = _in_database(table)
    lines = file.read_text(encoding="utf-8").splitlines() if file else []
    return {line.split("\t")[2] for line in lines if line and not line.startswith("#")}


def _in_database(name: str) -> Path | None:
    return next((Path(folder, name) for folder in TZPATH if Path(folder, name).is_file()), None)
