"""Prints log messages of libraries on stderr, escaped, because they may quote a server or a login plugin."""

from __future__ import annotations

import logging

from portkey_migrate.commands.cli import printing
from portkey_migrate.commands.report.drawing.pages import Lines


class EscapedLogs(logging.Handler):
    """Prints each message as one escaped line."""

    def emit(self, record: logging.LogRecord) -> None:
        printing.notice(Lines((f"{record.name}: {record.getMessage()}",)))


def escape_messages() -> None:
    """Replaces Python's default handler, which does not escape. This has no effect if a handler is already set."""
    logging.basicConfig(handlers=[EscapedLogs(logging.WARNING)])
