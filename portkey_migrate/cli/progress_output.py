"""Progress and questions on stderr while a command runs. Results go to stdout."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import UTC
from typing import Any

from portkey_migrate.cli import interrupts, printing
from portkey_migrate.model import aliases
from portkey_migrate.report.progress import Progress


class ProgressPrinter:
    """Prints the events of the engine, as lines or as JSON."""

    def __init__(self, *, utc: bool = False, events: str = "") -> None:
        self.progress = Progress(UTC if utc else None)
        self._events = events
        self._pending: list[str] = []  # a reached state is printed with the next lines, because the last one is the result on stdout

    def show(self, event: Mapping[str, Any]) -> None:
        if event["event"] == "wait" and self._events != "jsonl" and printing.updates_lines():
            line = self.progress.wait(event)
            if line:
                printing.wait(line)
            return
        lines = self.progress.lines(event)
        if event["event"] == "state" and self._events != "jsonl":
            self._pending += lines
            return
        if lines:
            lines, self._pending = [*self._pending, *lines], []
        if self._events == "jsonl":
            printing.event(aliases.with_earlier_keys(dict(event)))
        elif lines:
            printing.progress(lines)

    def finish(self, result: Sequence[str]) -> None:
        """Prints the pending lines, unless they are part of the result on stdout. Must be called after the last event."""
        printing.progress([line for line in self._pending if not any(printed.startswith(line) for printed in result)])


def prompt(*, no_input: bool) -> Callable[[str], str] | None:
    """Returns a function that asks on the terminal. None: there is no terminal, which must be known before a move starts."""
    if no_input or not (sys.stdin.isatty() and sys.stderr.isatty()):
        return None

    def ask(question: str) -> str:
        printing.question(question)
        with interrupts.interruptible_question(), suppress(OSError):  # the terminal was closed
            return sys.stdin.readline()
        return ""

    return ask
