"""Formats every duration that an operator reads. `core/plan/times.py` parses those that an operator writes."""

from __future__ import annotations

MINUTE, HOUR, DAY = 60, 3_600, 86_400
_UNITS = {DAY: "d", HOUR: "h", MINUTE: "m", 1: "s"}
_TENTHS_BELOW = 10  # seconds


def duration(seconds: float, *, largest: int = DAY, smallest: int = 1) -> str:
    """At most two units: `2m 04s`, `1d 2h`. Below ten seconds with one decimal, because short outages are measured in tenths of a second."""
    if seconds < _TENTHS_BELOW and smallest == 1:
        return f"{max(seconds, 0.0):.1f}s" if seconds % 1 else f"{int(max(seconds, 0))}s"
    (count, unit), *rest = _parts(seconds, largest, smallest)
    more, smaller = rest[0] if rest else (0, "")
    return f"{count}{unit} {more:0{2 if smaller == 's' else 1}}{smaller}" if more else f"{count}{unit}"


def as_in_a_plan(seconds: float) -> str:
    """All units, without spaces: `1h30m`."""
    return "".join(f"{count}{unit}" for count, unit in _parts(seconds, DAY, 1) if count) or "0s"


def age(seconds: float) -> str:
    """`26 h` or `5 min`: one unit, so that it can be compared with a limit."""
    count, unit = _parts(seconds, HOUR, MINUTE)[0]
    return f"{count} {'min' if unit == 'm' else unit}"


def _parts(seconds: float, largest: int, smallest: int) -> list[tuple[int, str]]:
    """The count of each unit, from the first one that is not zero. What is less than the smallest unit is dropped."""
    left, parts = max(round(seconds), 0), list[tuple[int, str]]()
    for length, unit in _UNITS.items():
        if smallest <= length <= largest:
            count, left = divmod(left, length)
            if count or parts or length == smallest:
                parts.append((count, unit))
    return parts
