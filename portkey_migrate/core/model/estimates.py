"""The estimate of an app's downtime, as a check records it and as the journal reads it back."""

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.core.model.results import EXPECTED_DOWNTIME
from portkey_migrate.core.text import duration

_PARTS = "downtime_parts"
_NEEDS_HANDS = "needs_hands"


class Part(NamedTuple):
    """One part of a downtime."""

    what: str
    seconds: float


def named(parts: Iterable[Part]) -> str:
    return ", ".join(f"{part.what} {duration(part.seconds)}" for part in parts)


class Estimate(NamedTuple):
    parts: Sequence[Part]  # the last one is the start
    needs_hands: bool = False  # the operator has work to do in the downtime

    @classmethod
    def from_values(cls, values: Mapping[str, Any]) -> Estimate | None:
        """None: the result has only the text, as that of a relocation."""
        return cls([Part(*part) for part in values[_PARTS]], values[_NEEDS_HANDS]) if _PARTS in values else None

    def values(self) -> dict[str, Any]:
        """For the result of a check."""
        return {"value": self.seconds, EXPECTED_DOWNTIME: self.basis, _PARTS: [[*part] for part in self.parts], _NEEDS_HANDS: self.needs_hands}

    @property
    def seconds(self) -> float:
        return round(sum(part.seconds for part in self.parts), 1)

    @property
    def basis(self) -> str:
        return named(self.parts) + (", not counting your manual work" if self.needs_hands else "")

    def with_trial(self, start_seconds: float) -> Estimate:
        """The estimate with the start of a trial, if that took longer. A shorter one may have lacked data or a workload."""
        if start_seconds <= self.parts[-1].seconds:
            return self
        return self._replace(parts=[*self.parts[:-1], Part("start as in its trial", math.ceil(start_seconds))])
