"""A cached property for a value that takes requests to compute.

Before Python 3.12, `functools.cached_property` holds one lock for all objects of a class. Apps that move in parallel would wait for each other's
requests, and in the lab, whose clock stands still while a thread waits for a lock, forever.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Generic, TypeVar

Value = TypeVar("Value")


class computed_once(Generic[Value]):  # noqa: N801 (a decorator, like `property`)
    """Computes the value on first use, without a lock, and stores it in the object."""

    def __init__(self, compute: Callable[[Any], Value]) -> None:
        self._compute, self.__doc__ = compute, compute.__doc__

    def __get__(self, owner: object, kind: type | None = None) -> Value:
        if owner is None:
            return self  # type: ignore[return-value]  # on the class, it is the property itself
        value = vars(owner)[self._compute.__name__] = self._compute(owner)
        return value
