"""The timeline of the team's page: when each phase, app and node was moved, and when users were down. Positions are percentages of its width."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime, timedelta, tzinfo
from itertools import pairwise
from typing import Any, NamedTuple

from portkey_migrate.commands.report.status.status import SubjectStatus
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.text import duration
from portkey_migrate.journal import outages

_HOUR = timedelta(hours=1)
_DAY = timedelta(days=1)
_STEPS = (_HOUR / 6, _HOUR / 2, _HOUR, 3 * _HOUR, 6 * _HOUR, 12 * _HOUR, _DAY, 2 * _DAY, 7 * _DAY, 14 * _DAY, 28 * _DAY)
_MOST_TICKS = 6  # more dates do not fit on a phone


class Bar(NamedTuple):
    """A period in one row."""

    kind: str  # moved | soak | down | back
    start: float
    width: float
    text: str


class Row(NamedTuple):
    subject: str
    bars: tuple[Bar, ...]
    downtime: str  # "1m 08s"; "": none is recorded

    @property
    def text(self) -> str:
        """The row as a sentence, for readers who cannot see it."""
        return f"{arguments(self.subject)}: " + "; ".join(bar.text for bar in self.bars)


class Timeline(NamedTuple):
    rows: tuple[Row, ...]
    ticks: tuple[tuple[float, str], ...]
    now: float


def build_timeline(subjects: Sequence[SubjectStatus], moves: Mapping[str, Sequence[Any]], now: datetime, tz: tzinfo | None) -> Timeline | None:
    """None: nothing has moved. `moves`: the transitions of each subject, the oldest first."""
    moved = [(status, moves[status.subject]) for status in subjects if moves.get(status.subject)]
    if not moved:
        return None
    start = min(transitions[0].begun for _, transitions in moved)
    end = max([now, *(status.soak_until for status, _ in moved if status.soak_until is not None and status.soaks)])
    scale = _Scale(start, max(end, start + _HOUR), tz)
    return Timeline(tuple(_row(status, transitions, scale, now) for status, transitions in moved), scale.ticks(), scale.position(now))


class _Scale:
    def __init__(self, start: datetime, end: datetime, tz: tzinfo | None) -> None:
        self.start, self.end, self.tz = start, end, tz

    def position(self, at: datetime) -> float:
        return round(100 * (at - self.start) / (self.end - self.start), 2)

    def bar(self, kind: str, start: datetime, end: datetime, text: str) -> Bar:
        return Bar(kind, self.position(start), round(self.position(end) - self.position(start), 2), text)

    def moment(self, at: datetime) -> str:
        return at.astimezone(self.tz).strftime("%a %-d %b %H:%M")

    def ticks(self) -> tuple[tuple[float, str], ...]:
        """Round local times, each with its label."""
        step = next((candidate for candidate in _STEPS if (self.end - self.start) / candidate <= _MOST_TICKS), _STEPS[-1])
        at = self.start.astimezone(self.tz).replace(hour=0, minute=0, second=0, microsecond=0)
        label = "%-d %b" if step >= _DAY else "%H:%M" if self.end - self.start < _DAY else "%a %H:%M"
        out = []
        while at <= self.end:
            if at >= self.start:
                out.append((self.position(at), at.strftime(label)))
            at += step
        return tuple(out)


def _row(status: SubjectStatus, transitions: Sequence[Any], scale: _Scale, now: datetime) -> Row:
    begun, ended = transitions[0].begun, transitions[-1].ended if status.symbol != "◐" else None
    end = ended or now
    text = f"moved from {scale.moment(begun)} to {scale.moment(ended)}" if ended else f"moving since {scale.moment(begun)}"
    bars = [scale.bar("moved", begun, end, text), *_ended_soaks(transitions, scale)]
    if status.soaks and status.soak_until is not None:
        bars.append(scale.bar("soak", end, status.soak_until, f"soaks until {scale.moment(status.soak_until)}"))
    back = [move for move in transitions if move.direction == "back"]
    bars += [scale.bar("back", move.begun, move.ended or now, f"rolled back {scale.moment(move.begun)}") for move in back]
    down = outages.outages(transitions)
    for outage in down:
        until = outage.until or now
        for_ = duration(outage.seconds(now))
        bars.append(scale.bar("down", outage.since, until, f"down {scale.moment(outage.since)} for {for_}{'' if outage.until else ' so far'}"))
    total = sum(outage.seconds(now) for outage in down)
    return Row(status.subject, tuple(bars), duration(total) if down else "")


def _ended_soaks(transitions: Sequence[Any], scale: _Scale) -> Iterator[Bar]:
    """A soak lasts until the commit or the rollback begins."""
    for move, following in pairwise(transitions):
        if (move.reaches, move.outcome) == ("protected", "done") and move.ended is not None:
            yield scale.bar("soak", move.ended, following.begun, f"soaked from {scale.moment(move.ended)} to {scale.moment(following.begun)}")
