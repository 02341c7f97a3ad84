"""`migrate announce`: what users should know before the next window."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import datetime, tzinfo
from typing import TYPE_CHECKING, Any, NamedTuple

from portkey_migrate.commands.report import API_VERSION
from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.pages import Block, Line
from portkey_migrate.commands.report.team import messages
from portkey_migrate.commands.report.team.messages import Message
from portkey_migrate.commands.report.team.user_notices import ComingMove
from portkey_migrate.core.plan.plan_windows import next_span

if TYPE_CHECKING:
    from portkey_migrate.core.model import Plan


class Announcement(NamedTuple):
    """The apps that move in the next window."""

    opens: datetime | None  # None: these apps have no window
    closes: datetime | None
    apps: tuple[tuple[str, str], ...]  # name, what users notice
    timezone: str
    tz: tzinfo | None

    @property
    def title(self) -> str:
        if self.opens is None or self.closes is None:
            return "Planned maintenance, no date yet"
        opens, closes = self.opens.astimezone(self.tz), self.closes.astimezone(self.tz)
        end = closes.strftime("%H:%M" if opens.date() == closes.date() else "%a %-d %b, %H:%M")
        return f"Planned maintenance: {opens:%a %-d %b, %H:%M} to {end}"

    @property
    def lines(self) -> list[str]:
        times = f"Time zone: {self.timezone}. " if self.opens is not None else ""
        subject = "These apps move" if len(self.apps) > 1 else "This app moves"
        when = "within this time" if self.opens is not None else "next"
        return [f"{subject} {when}. {times}What you will notice:", *(f"{app}: {notice}" for app, notice in self.apps)]

    def message(self) -> Message:
        return Message("announcement", self.title, "\n".join(self.lines))

    def document(self) -> dict[str, Any]:
        return {
            "apiVersion": API_VERSION,
            "kind": "Announcement",
            "opens": words.utc(self.opens),
            "closes": words.utc(self.closes),
            "apps": [{"app": app, "notice": notice} for app, notice in self.apps],
            "text": "\n".join([self.title, "", *self.lines]),
        }

    def names(self) -> list[str]:
        return [f"app/{app}" for app, _ in self.apps]

    def blocks(self, *, wide: bool) -> list[Block]:
        first, *apps = self.lines
        return [Line(self.title, strong=True), Line(), Line(first), Line(), *(Line(line, prefix="- ") for line in apps)]


def build(coming: Sequence[ComingMove], plan: Plan, now: datetime, tz: tzinfo | None, only: Collection[str] | None = None) -> Announcement | None:
    """The next window of the first phase that has apps to move. `only`: the apps that count. None: no app is left."""
    left = [move for move in coming if not move.now and move.app in plan.apps and (only is None or move.app in only)]
    if not left:
        return None
    phases = [phase.name for phase in plan.phases]
    order = {move.app: phases.index(phase) if (phase := plan.phase_of(f"app/{move.app}")) in phases else len(phases) for move in left}
    left = [move for move in left if order[move.app] == min(order.values())]
    spans = {
        move.app: next_span(window, plan.timezone, max(move.earliest or now, now))
        for move in left
        if (window := plan.apps[move.app].window) is not None
    }
    opens = min((begin for begin, _ in spans.values()), default=None)
    chosen = [move for move in left if opens is None or (move.app in spans and spans[move.app][0] == opens)]
    closes = min((end for begin, end in spans.values() if begin == opens), default=None)
    return Announcement(opens, closes, tuple((move.app, move.notice or _without_notice(plan, move.app)) for move in chosen), plan.timezone, tz)


def _without_notice(plan: Plan, app: str) -> str:
    limit = plan.apps[app].outage
    return f"It may be unavailable for up to {messages.minutes(limit)}." if limit else "It may be unavailable for some time."
