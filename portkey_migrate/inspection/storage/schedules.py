"""When a backup or a CronJob runs, by its cron schedule."""

from datetime import UTC, datetime
from itertools import islice
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from cronsim import CronSim, CronSimError

# The library cronsim evaluates a schedule, after it is translated from Go's dialect (facts/volsync#schedules).

_DESCRIPTORS = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}


def scheduled_runs(schedule: str, start: datetime, count: int, *, before: bool = False) -> list[datetime]:
    """The next runs after a time, or the last ones before it, the nearest first. []: the schedule is not understood, or has fewer runs."""
    words = schedule.replace("?", "*").split()
    try:
        zone = ZoneInfo(words.pop(0).partition("=")[2]) if words and words[0].startswith(("CRON_TZ=", "TZ=")) else UTC
        minute, hour, day, month, weekday = _DESCRIPTORS.get(" ".join(words), " ".join(words)).split()
        # If both kinds of days are limited, a day needs to match only one. For Go, unlike for Debian's cron, `*/2` is such a limit.
        day, weekday = (
            field.removesuffix("/1") if field == "*/1" else field.replace("*/", span) for field, span in ((day, "1-31/"), (weekday, "0-6/"))
        )
        found = list(islice(CronSim(f"{minute} {hour} {day} {month} {weekday}", start.astimezone(zone), reverse=before), count))
    except CronSimError, ValueError, ZoneInfoNotFoundError, OSError:
        return []
    return [run.astimezone(UTC) for run in found] if len(found) == count else []
