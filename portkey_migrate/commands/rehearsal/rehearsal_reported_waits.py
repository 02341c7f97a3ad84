"""Lists what `migrate` waited for during an outage, from its events. The lab sees that it waits, but not for what."""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import Any, Protocol

#: The commands that report events.
_COMMANDS_WITH_EVENTS = ("advance", "rollback")


class EndedCommand(Protocol):
    """A command that has ended."""

    @property
    def err(self) -> str:
        """Its complete stderr."""
        ...


def event_options(argv: tuple[str, ...]) -> tuple[str, ...]:
    """The option that makes a command report its events as JSON."""
    return ("--events", "jsonl") if argv and argv[0] in _COMMANDS_WITH_EVENTS else ()


def waits_during_outages(commands: Iterable[EndedCommand], subject: str) -> list[dict[str, Any]]:
    """Each wait of a subject during an outage: for what, at which step, how many seconds."""
    out: list[dict[str, Any]] = []
    for command in commands:
        waits: dict[str, str] = {}
        for event in _events(command.err):
            name = str(event.get("name", ""))
            if event.get("subject") != subject or "down" not in event:
                continue
            if event["event"] == "wait" and event.get("waits_for"):
                waits.setdefault(name, str(event["waits_for"]))
            elif event["event"] in ("step", "check") and name in waits:
                out.append({"what": waits.pop(name), "at": name, "seconds": round(float(event.get("took") or 0.0), 3)})
    return out


def _events(stderr: str) -> Iterable[dict[str, Any]]:
    """The events among the lines of stderr."""
    for line in stderr.splitlines():
        if line.startswith("{"):
            try:
                event = json.loads(line)
            except ValueError:  # the command was killed while it wrote this line
                continue
            if isinstance(event, dict) and "event" in event:
                yield event
