"""How long the rest of a plan takes at least: the soaks that follow each other. Moves and waits for a window add to it.

The journal stores the timeline, so that `migrate status` needs no plan.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime

from portkey_migrate.core.model import Plan
from portkey_migrate.core.text import MINUTE, duration

#: A subject, and the seconds of the soak that it begins here. None: the plan waits here for the end of that soak.
Event = tuple[str, float | None]
_SOAKING, _SOAKED = ("protected", "soaking"), ("committed", "reclaimed", "forgotten", "closed")


def timeline(plan: Plan) -> Iterator[Event]:
    """All apps of a row begin their soak before the first one is committed."""
    for phase in plan.phases:
        for row in phase.items:
            needs = (*phase.needs, *(need for item in row if (entry := plan.entry(item.subject)) for need in entry.needs))
            yield from ((need.subject, None) for need in needs if need.state in _SOAKED)
            yield from ((item.subject, plan.apps[item.subject.partition("/")[2]].soak) for item in row if item.to in (*_SOAKING, *_SOAKED))
            yield from ((item.subject, None) for item in row if item.to in _SOAKED)
        yield phase.id, phase.soak


def seconds_left(events: Iterable[Event], states: Mapping[str, tuple[str, str | None]], now: datetime) -> float:
    """`states`: as `Snapshot.states`."""
    clock, ends = 0.0, dict[str, float]()
    for subject, soak in events:
        state, until = states.get(subject, ("", None))
        if soak is None:
            clock = max(clock, ends.get(subject, 0.0))
        elif state in _SOAKING and until is not None:
            ends[subject] = (datetime.fromisoformat(until) - now).total_seconds()
        elif state not in _SOAKED:
            ends.setdefault(subject, clock + soak)
    return round(max([clock, *ends.values()]))


def sentences(seconds: float | None, what: str = "The rest of the plan") -> list[str]:
    """One sentence, or none if no soak is left that is worth it."""
    return [f"{what} takes at least {duration(seconds, smallest=MINUTE)}, because of its soaks."] if seconds and seconds >= MINUTE else []
