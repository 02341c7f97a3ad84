"""The messages that people get about a migration. A plan says which channel gets which kind (`notify:` in migration.yaml).

The kinds `announcement`, `downtime` and `rollback` are for users of the apps: they name no cluster, state or step. `question`, `soak` and
`problem` are for the operator. None contains text from a cluster, which could contain a secret.
"""

from collections.abc import Collection, Sequence
from datetime import datetime, timedelta, tzinfo
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.drawing.pages import Block, Line
from portkey_migrate.commands.report.team.user_notices import ComingMove, clock, next_minute
from portkey_migrate.core.hints import arguments
from portkey_migrate.core.model import Plan
from portkey_migrate.core.plan.times import next_span
from portkey_migrate.core.text import MINUTE, count


class Message(NamedTuple):
    kind: str
    title: str
    text: str


def down(app: str, notice: str, since: datetime, limit: float, tz: tzinfo | None) -> Message:
    """`limit`: of the downtime, in seconds. 0: none."""
    until = f"It should be back by {clock(next_minute(since + timedelta(seconds=limit)), since, tz)}." if limit else ""
    return Message("downtime", f"{app} is not available", _text(f"The downtime began at {clock(since, since, tz)}.", until, notice))


def up(app: str, since: datetime | None, seconds: float, tz: tzinfo | None) -> Message:
    """`since`: the start of the downtime. None: it began in an earlier command."""
    long = f"up to {minutes(seconds)}" if seconds >= MINUTE else "less than a minute"
    began = f" It began at {clock(since, since + timedelta(seconds=seconds), tz)}." if since is not None else ""
    return Message("downtime", f"{app} is available again", f"The downtime took {long}.{began}")


def restarting(apps: Sequence[str], slow: Collection[str]) -> Message:
    """For apps that move from one machine to another. `slow`: those that may have to wait for room there."""
    title = f"{apps[0]} restarts" if len(apps) == 1 else f"{len(apps)} apps restart, one after the other"
    waiting = [app for app in apps if app in slow]
    return Message(
        "downtime", title,
        _text(
            f"Not available for a moment, usually for less than a minute: {', '.join(apps)}.",
            f"These may stay unavailable until another node has capacity: {', '.join(waiting)}." if waiting else "",
        ),
    )  # fmt: skip


def rolled_back(app: str) -> Message:
    return Message(
        "rollback", f"The move of {app} was undone", "The app runs where it ran before. It can be moved again later; you will be told in advance."
    )


def question(command: str, since: datetime, tz: tzinfo | None) -> Message:
    text = f"`migrate {command}` has been waiting for your answer since {clock(since, since, tz)}."
    return Message("question", "A question is waiting for your answer", text)


def parked(subject: str) -> Message:
    name = subject.partition("/")[2]
    return Message("question", f"The move of {name} has stopped and needs you", f"To see what happened: migrate status {arguments(subject)}")


def soak_over(subject: str) -> Message:
    return Message("soak", f"The soak of {subject.partition('/')[2]} is over", f"To continue: migrate advance {arguments(subject)}")


def problem(subject: str, title: str, text: str) -> Message:
    return Message("problem", title, _text(text, f"Details: migrate status {arguments(subject)}"))


def minutes(seconds: float) -> str:
    """`3 minutes`, rounded up."""
    return count(max(-int(-seconds // MINUTE), 1), "minute")


def _text(*sentences: str) -> str:
    return " ".join(sentence for sentence in sentences if sentence)


# ---- `migrate announce` ----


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


def build_announcement(
    coming: Sequence[ComingMove], plan: Plan, now: datetime, tz: tzinfo | None, only: Collection[str] | None = None
) -> Announcement | None:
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
    return f"It may be unavailable for up to {minutes(limit)}." if limit else "It may be unavailable for some time."
