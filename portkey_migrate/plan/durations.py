"""Durations such as `3m`, `1h30m` and `7d`. A number without a unit is refused, because it could mean seconds or minutes."""

from __future__ import annotations

import re

PATTERN = r"^(?=\d)(\d+d)?(\d+h)?(\d+m)?(\d+s)?$"
_SHAPE = re.compile(PATTERN)
_LONGEST = 20  # characters; Python cannot convert a text with thousands of digits to a number
_UNITS = (86_400, 3_600, 60, 1)
EXPECTED = "should be a duration such as 3m, 1h30m or 7d"


def seconds(text: object) -> float:
    """Parses a duration. Raises `ValueError` with the expected format."""
    match = _SHAPE.fullmatch(text) if isinstance(text, str) else None
    if match is None or len(match[0]) > _LONGEST:
        raise ValueError(EXPECTED)
    return float(sum(int(part[:-1]) * unit for part, unit in zip(match.groups(), _UNITS, strict=True) if part))
