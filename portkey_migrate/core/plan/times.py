"""The times that an operator writes in a plan: durations and windows.

A duration is written as `3m`, `1h30m`, `90 min` or `1.5h`. A number without a unit is refused, because it could mean seconds or minutes. A window,
in which a downtime may begin, is written as `Sat 14:00-18:00` or `Mon-Fri 10:00-16:00`, in the plan's timezone.
"""

import re
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

from portkey_migrate.core.model import Window

# ---- durations ----

#: The seconds of each unit, and its names.
_UNITS = {86_400: "d|days?", 3_600: "h|hrs?|hours?", 60: "m|mins?|minutes?", 1: "s|secs?|seconds?"}
DURATION_PATTERN = r"^(?=\d)" + "".join(rf"(?:(\d+(?:\.\d+)?) ?(?:{names}) ?)?" for names in _UNITS.values()) + "$"
_SHAPE = re.compile(DURATION_PATTERN)
_LONGEST = 40  # characters
_CENTURY = 36_500 * 86_400  # a date cannot be much further away
EXPECTED_DURATION = "should be a duration such as 3m, 1h30m or 7d"


def seconds(text: object) -> float:
    """Parses a duration, to whole seconds. Raises `ValueError` with the expected format."""
    match = _SHAPE.fullmatch(text.replace("\u00a0", " ")) if isinstance(text, str) and len(text) <= _LONGEST else None
    total = round(sum(float(number) * unit for number, unit in zip(match.groups(), _UNITS, strict=True) if number)) if match else None
    if total is None or total > _CENTURY:
        raise ValueError(EXPECTED_DURATION)
    return float(total)


# ---- windows ----

DAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")
_DAYS = r"(Mon|Tue|Wed|Thu|Fri|Sat|Sun)(-(Mon|Tue|Wed|Thu|Fri|Sat|Sun))?"
_ONE = rf"{_DAYS}(, ?{_DAYS})* [0-2]?\d:[0-5]\d-[0-2]?\d:[0-5]\d"
WINDOW_PATTERN = rf"^{_ONE}(, ?{_ONE})*$"
EXPECTED_WINDOW = "should be a window such as Sat 14:00-18:00 or Mon-Fri 10:00-16:00; separate several with commas"
_SPAN = re.compile(r"(?P<days>[A-Za-z]{3}(?:(?:-|,\s*)[A-Za-z]{3})*)\s+(?P<from>\d{1,2}:\d\d)-(?P<to>\d{1,2}:\d\d)")
#: A comma after a time separates two spans, and one after a day separates two days.
_BETWEEN_SPANS = re.compile(r"(?<=\d)\s*,")
_HOUR = 60
_DAY = 24 * _HOUR


def parse_window(text: object) -> Window:
    """Parses a window. A span whose end is before its start ends on the next day. Raises `ValueError` with the expected format."""
    if not isinstance(text, str):
        raise ValueError(EXPECTED_WINDOW)  # noqa: TRY004  pydantic reports a ValueError with its place and lets a TypeError through
    parts = [_parse_span(part.strip()) for part in _BETWEEN_SPANS.split(text)]
    days, start, end = parts[0]
    return Window(days, start, end, text, tuple(Window(*part, text) for part in parts[1:]))


def _parse_span(text: str) -> tuple[tuple[int, ...], int, int]:
    match = _SPAN.fullmatch(text)
    if match is None:
        raise ValueError(EXPECTED_WINDOW)
    days = tuple(dict.fromkeys(day for part in match["days"].split(",") for day in _days(part.strip())))
    start, end = _minutes(match["from"]), _minutes(match["to"])
    if start >= _DAY or end > _DAY or start == end:
        raise ValueError(EXPECTED_WINDOW)
    return days, start, end if end > start else end + _DAY


def _days(text: str) -> list[int]:
    """The days of `Sat` or `Fri-Mon`."""
    if text.count("-") > 1:
        raise ValueError(EXPECTED_WINDOW)
    first, last = _day(text.partition("-")[0]), _day(text.rpartition("-")[2])
    return [(first + n) % 7 for n in range((last - first) % 7 + 1)]


def _day(text: str) -> int:
    try:
        return DAYS.index(text.capitalize())
    except ValueError:
        raise ValueError(f"unknown day {text}; the days are {', '.join(DAYS)}") from None


def _minutes(text: str) -> int:
    hours, minutes = map(int, text.split(":"))
    if minutes >= _HOUR:
        raise ValueError(EXPECTED_WINDOW)
    return hours * _HOUR + minutes


def next_opening(window: Window, timezone: str, now: datetime) -> datetime | None:
    """When the window opens next, in the plan's timezone. None: it is open now."""
    begin, _ = next_span(window, timezone, now)
    return None if begin <= now else begin


def next_span(window: Window, timezone: str, now: datetime) -> tuple[datetime, datetime]:
    """The start and the end of the span that is open or opens next, in the plan's timezone."""
    zone = ZoneInfo(timezone)
    begin, end = min((span for span in _spans_around(window, zone, now) if now < span[1]), key=lambda span: span[0])
    return begin.astimezone(zone), end.astimezone(zone)


def _spans_around(window: Window, zone: ZoneInfo, now: datetime) -> Iterator[tuple[datetime, datetime]]:
    """The start and end of each span from two days ago to eight days ahead. A span of an earlier day can end after midnight."""
    today = now.astimezone(zone).date()
    for part in (window, *window.also):
        for offset in range(-2, 9):
            day = today + timedelta(days=offset)
            if day.weekday() in part.days:
                midnight = datetime(day.year, day.month, day.day, tzinfo=zone)
                # Adding to a datetime with a timezone follows the wall clock, also when the clocks change. UTC makes both ends comparable.
                yield (midnight + timedelta(minutes=part.start)).astimezone(UTC), (midnight + timedelta(minutes=part.end)).astimezone(UTC)
