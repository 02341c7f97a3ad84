"""A number with the words that agree with it."""

from __future__ import annotations


def count(number: int, one: str, many: str = "") -> str:
    """`1 app`, `3 apps`."""
    return f"{number} {one if number == 1 else many or one + 's'}"
