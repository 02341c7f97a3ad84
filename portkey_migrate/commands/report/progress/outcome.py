"""The result of a command that moves something."""

from collections.abc import Mapping, Sequence
from datetime import tzinfo
from typing import Any, NamedTuple

from portkey_migrate.commands.report import failures
from portkey_migrate.commands.report.drawing.fixes import with_commands
from portkey_migrate.commands.report.drawing.pages import Block, Line
from portkey_migrate.commands.report.progress.reached_states import in_sentences


class OutcomePage(NamedTuple):
    """The outcome of `advance`, `rollback` or `resolve`."""

    verb: str
    subject: str
    state: str
    exit: int
    lines: Sequence[str]
    error: Any = None
    world: str = ""
    is_short: bool = False  # on a terminal, states are told in sentences
    details: Mapping[str, Any] = {}  # further keys of the document
    tz: tzinfo | None = None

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
        lines = in_sentences(self.lines, self.tz) if self.is_short and not wide else self.lines
        return [block for line in lines for block in with_commands(Line(line))]
