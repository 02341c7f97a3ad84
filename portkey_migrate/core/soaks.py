"""Adds up the soaks of a plan, which gives the least time that it takes. Moves and waits for a window add to it.

`migrate plan` and `migrate status` show the sum. The journal stores the timeline, so that `migrate status` needs no plan.
For example, two apps with soaks of 48 hours take 48 hours if both move before the first commit, and 96 if each is committed in turn.
"""

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from typing import NamedTuple

from portkey_migrate.core.model import Plan
from portkey_migrate.core.text import MINUTE, duration

_SOAKING, _SOAKED = ("protected", "soaking"), ("committed", "reclaimed", "forgotten", "closed")


class Milestone(NamedTuple):
    """A point of a plan at which the soak of an app or a phase begins, or has to be over. The journal stores it as a pair."""

    subject: str
    soak: float | None  # the seconds of the soak that begins here, or `_AWAITED`


_AWAITED = None  # the plan goes on only when the soak of this subject is over


class SoakClock:
    """Counts the seconds that pass in a plan if only soaks take time. `moves/order/proof.py` also follows a plan with it."""

    def __init__(self) -> None:
        self.now = 0.0
        self.ends: dict[str, float] = {}

    def begin(self, subject: str, seconds: float) -> None:
        """A soak that has begun before keeps its end."""
        self.ends.setdefault(subject, self.now + seconds)

    def wait_for(self, subject: str) -> None:
        self.now = max(self.now, self.ends.get(subject, 0.0))


def timeline(plan: Plan) -> Iterator[Milestone]:
    """The milestones of a plan in their order. Apps that share a line of a phase all begin their soak before the first one is committed."""
    for phase in plan.phases:
        for row in phase.items:
            needs = (*phase.needs, *(need for item in row if (entry := plan.entry(item.subject)) for need in entry.needs))
            yield from (Milestone(need.subject, _AWAITED) for need in needs if need.state in _SOAKED)
            yield from (Milestone(item.subject, plan.apps[item.subject.partition("/")[2]].soak) for item in row if item.to in (*_SOAKING, *_SOAKED))
            yield from (Milestone(item.subject, _AWAITED) for item in row if item.to in _SOAKED)
        yield Milestone(phase.id, phase.soak)


def seconds_left(milestones: Iterable[Milestone], states: Mapping[str, tuple[str, str | None]], now: datetime) -> float:
    """The seconds until the last soak ends. `states` has the state of each subject that has begun, and the end of its soak as an ISO time."""
    clock = SoakClock()
    for subject, soak in milestones:
        state, until = states.get(subject, ("", None))
        if soak is _AWAITED:
            clock.wait_for(subject)
        elif state in _SOAKING and until is not None:
            clock.ends[subject] = (datetime.fromisoformat(until) - now).total_seconds()
        elif state not in _SOAKED:
            clock.begin(subject, soak)
    return round(max([clock.now, *clock.ends.values()]))


def sentences(seconds: float | None, what: str = "The rest of the plan") -> list[str]:
    """The sentence that tells the operator this time. The list is empty for less than a minute."""
    return [f"{what} takes at least {duration(seconds, smallest=MINUTE)}, because of its soaks."] if seconds and seconds >= MINUTE else []
