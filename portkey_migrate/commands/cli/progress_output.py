"""What a running command writes on stderr: progress, questions and the log messages of libraries. Results go to stdout.

Log messages are escaped, because they may quote a server or a login plugin.
"""

import logging
import sys
import threading
from collections.abc import Callable, Sequence
from datetime import UTC
from functools import partial

from portkey_migrate.commands.cli import live_lines, printing
from portkey_migrate.commands.cli.terminal_prompt import TerminalPrompt
from portkey_migrate.commands.report.drawing.pages import Lines
from portkey_migrate.commands.report.drawing.terminal import terminal_of
from portkey_migrate.commands.report.progress.progress import Progress
from portkey_migrate.core.events import Event
lazy from portkey_migrate.commands.report.progress.short_progress import ShortProgress  # it needs the steps, which `status` must not load


class ProgressPrinter:
    """Prints the events of the engine: in the short form on a terminal, else in the long form or as JSON."""

    def __init__(self, *, utc: bool = False, events: str = "", wide: bool = False) -> None:
        tz = UTC if utc else None
        self._long, self._short = Progress(tz, wide=wide), ShortProgress(tz, terminal_of(sys.stderr).width, live_lines.now)
        self._is_json, self._is_wide = events == "jsonl", wide
        self._pending: list[str] = []  # a reached state is printed with the next lines, because the last one is the result on stdout
        self._lock = threading.RLock()  # subjects can move in parallel
        self._open_questions = 0
        self.down = False  # whether the latest downtime of this command has not ended

    @property
    def _is_short(self) -> bool:
        """Asked for each event, because stderr becomes a file when the terminal is closed."""
        return not self._is_json and not self._is_wide and printing.updates_lines()

    def show(self, event: Event) -> None:
        with self._lock:
            self.down = event["event"] == "down" or (self.down and event["event"] != "up")
            if self._is_short:
                if lines := self._short.lines(event):
                    printing.progress(lines)
                self._show_live(self._short.live)
            elif not self._is_json:
                self._show_long(event)
            elif event["event"] != "row":  # it holds an object of the program
                printing.event(event)

    def _show_long(self, event: Event) -> None:
        if event["event"] == "wait" and printing.updates_lines():
            self._show_live(partial(self._long.wait, event))
        elif event["event"] == "state":
            self._pending += self._long.lines(event)
        elif lines := self._long.lines(event):
            self._print_after_pending(lines)
            self._show_live()

    def _print_after_pending(self, lines: Sequence[str]) -> None:
        printing.progress([*self._pending, *lines])
        self._pending = []

    def _show_live(self, source: live_lines.GetLines = lambda: ()) -> None:
        """Not during a question about another subject, because the lines would replace it."""
        if not self._open_questions:
            printing.LIVE.show(source)

    def asking(self, ask: Callable[[str], str] | None) -> Callable[[str], str] | None:
        """The same prompt. Before a question, it prints the lines that were held back."""
        if ask is None:
            return None

        def ask_after_lines(question: str) -> str:
            with self._lock:
                self._open_questions += 1
                self._print_after_pending((self._short if self._is_short else self._long).before_question())
            try:
                return ask(question)
            finally:
                with self._lock:
                    self._open_questions -= 1
                    self._show_live()

        return ask_after_lines

    def end(self) -> None:
        """Ends the lines of the short form. Must be called after the last event, also if the command fails."""
        with self._lock:
            if self._is_short:
                printing.progress(self._short.at_end())
                self._show_live()

    def finish(self, result: Sequence[str]) -> None:
        """Prints the pending lines, unless they are part of the result on stdout. Must be called before the result is printed."""
        printing.progress([line for line in self._pending if not any(printed.startswith(line) for printed in result)])
        self._pending = []


def prompt(*, no_input: bool) -> Callable[[str], str] | None:
    """Returns a function that asks on the terminal. None: there is no terminal, which must be known before a move starts."""
    if no_input or not (sys.stdin.isatty() and sys.stderr.isatty()):
        return None
    return TerminalPrompt()


class EscapedLogs(logging.Handler):
    """Prints each message as one escaped line."""

    def emit(self, record: logging.LogRecord) -> None:
        printing.notice(Lines((f"{record.name}: {record.getMessage()}",)))


def escape_messages() -> None:
    """Replaces Python's default handler, which does not escape. This has no effect if a handler is already set."""
    logging.basicConfig(handlers=[EscapedLogs(logging.WARNING)])
