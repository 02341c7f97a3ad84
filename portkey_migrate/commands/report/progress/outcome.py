"""The result of a command that moves something."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from portkey_migrate.commands.report import failures
from portkey_migrate.commands.report.drawing.fixes import with_commands
from portkey_migrate.commands.report.drawing.pages import Block, Line
from portkey_migrate.core.events import StateLine
from portkey_migrate.core.text import listed


class OutcomePage(NamedTuple):
    """The outcome of `advance`, `rollback` or `resolve`."""

    verb: str
    subject: str
    state: str
    exit: int
    lines: Sequence[str]
    error: Any = None
    world: str = ""
    is_short: bool = False  # on a terminal, the subjects that have reached the same state share a line
    details: Mapping[str, Any] = {}  # further keys of the document

    def names(self) -> list[str]:
        return [self.subject] if self.subject else []

    def document(self) -> dict[str, Any]:
        return {
            "kind": "Outcome",
            "verb": self.verb,
            "subject": self.subject,
            "state": self.state,
            "exit": self.exit,
            "world": self.world,
            "lines": list(map(str, self.lines)),
            "error": failures.document(self.error) if self.error is not None else None,
            **self.details,
        }

    def blocks(self, *, wide: bool) -> list[Block]:
        return [block for line in (_grouped(self.lines) if self.is_short and not wide else self.lines) for block in with_commands(Line(line))]


def _grouped(lines: Sequence[str]) -> list[str]:
    """`3 apps are prepared: a, b and c`, at the place of the last of them, because a subject can appear with several states."""
    keys = [(line.subject.partition("/")[0], line.state) if isinstance(line, StateLine) else None for line in lines]
    out = []
    for n, (line, key) in enumerate(zip(lines, keys, strict=True)):
        if key is None or keys.count(key) == 1:
            out.append(line)
        elif key not in keys[n + 1 :]:
            names = [
                other.subject.partition("/")[2] for other, its_key in zip(lines, keys, strict=True) if its_key == key and isinstance(other, StateLine)
            ]
            out.append(f"{len(names)} {key[0]}s are {key[1]}: {listed(names)}")
    return out
