"""The estimate of an app's downtime, as a check records it and as the journal reads it back."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from portkey_migrate.core.model.results import Details
from portkey_migrate.core.text import duration


class Part(NamedTuple):
    """One part of a downtime."""

    what: str
    seconds: float


def named(parts: Iterable[tuple[str, float]]) -> str:
    return ", ".join(f"{what} {duration(seconds)}" for what, seconds in parts)


@dataclass(frozen=True)
class EstimateSummary(Details):
    """An estimate as the question names it. That of a relocation has only this."""

    value: float  # seconds
    expected_downtime: str  # its parts


@dataclass(frozen=True)
class Estimate(Details):
    downtime_parts: Sequence[tuple[str, float]]  # each a `Part`; the last one is the start
    needs_hands: bool = False  # the operator has work to do in the downtime

    @property
    def summary(self) -> EstimateSummary:
        total = round(sum(seconds for _, seconds in self.downtime_parts), 1)
        return EstimateSummary(total, named(self.downtime_parts) + (", not counting your manual work" if self.needs_hands else ""))

    def with_trial(self, start_seconds: float) -> Estimate:
        """The estimate with the start of a trial, if that took longer. A shorter one may have lacked data or a workload."""
        if start_seconds <= Part(*self.downtime_parts[-1]).seconds:
            return self
        return replace(self, downtime_parts=[*self.downtime_parts[:-1], Part("start as in its trial", math.ceil(start_seconds))])
