"""Durations such as `3m`, `1h30m`, `90 min` and `1.5h`. A number without a unit is refused, because it could mean seconds or minutes."""

from __future__ import annotations

import re

#: The seconds of each unit, and its names.
_UNITS = {86_400: "d|days?", 3_600: "h|hrs?|hours?", 60: "m|mins?|minutes?", 1: "s|secs?|seconds?"}
PATTERN = r"^(?=\d)" + "".join(rf"(?:(\d+(?:\.\d+)?) ?(?:{names}) ?)?" for names in _UNITS.values()) + "$"
_SHAPE = re.compile(PATTERN)
_LONGEST = 40  # characters
_CENTURY = 36_500 * 86_400  # a date cannot be much further away
EXPECTED = "should be a duration such as 3m, 1h30m or 7d"


def seconds(text: object) -> float:
    """Parses a duration, to whole seconds. Raises `ValueError` with the expected format."""
    match = _SHAPE.fullmatch(text) if isinstance(text, str) and len(text) <= _LONGEST else None
    total = round(sum(float(number) * unit for number, unit in zip(match.groups(), _UNITS, strict=True) if number)) if match else None
    if total is None or total > _CENTURY:
        raise ValueError(EXPECTED)
    return float(total)
