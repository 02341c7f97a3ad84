"""The messages that people get about a migration. A plan says which channel gets which kind (`notify:` in migration.yaml).

The kinds `announcement`, `downtime` and `rollback` are for users of the apps: they name no cluster, state or step. `question`, `soak` and
`problem` are for the operator. None contains text from a cluster, which could contain a secret.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import datetime, timedelta, tzinfo
from typing import NamedTuple

from portkey_migrate.commands.report.drawing import words
from portkey_migrate.commands.report.team.user_notices import clock, next_minute
from portkey_migrate.core import text_plurals

_MINUTE = 60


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
    long = f"up to {minutes(seconds)}" if seconds >= _MINUTE else "less than a minute"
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
            f"Perhaps until another machine has room: {', '.join(waiting)}." if waiting else "",
        ),
    )  # fmt: skip


def rolled_back(app: str) -> Message:
    return Message(
        "rollback", f"The move of {app} was undone", "The app runs where it ran before. It can be moved again later; you will be told before."
    )


def question(command: str, since: datetime, tz: tzinfo | None) -> Message:
    text = f"`migrate {command}` has been waiting for your answer since {clock(since, since, tz)}."
    return Message("question", "A question is waiting for your answer", text)


def parked(subject: str) -> Message:
    name = subject.partition("/")[2]
    return Message(
        "question", f"The move of {name} has stopped and needs you", f"To see what has happened: migrate status {words.arguments(subject)}"
    )


def soak_over(subject: str) -> Message:
    return Message("soak", f"The soak of {subject.partition('/')[2]} is over", f"To continue: migrate advance {words.arguments(subject)}")


def problem(subject: str, title: str, text: str) -> Message:
    return Message("problem", title, _text(text, f"Details: migrate status {words.arguments(subject)}"))


def minutes(seconds: float) -> str:
    """`3 minutes`, rounded up."""
    return text_plurals.count(max(-int(-seconds // _MINUTE), 1), "minute")


def _text(*sentences: str) -> str:
    return " ".join(sentence for sentence in sentences if sentence)
