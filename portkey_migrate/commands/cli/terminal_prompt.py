"""Asks a question on the terminal, and reads its answer."""

import select
import sys
import termios
import threading
from contextlib import suppress

from portkey_migrate.commands.cli import printing, signals
from portkey_migrate.commands.cli.closed_pipes import write_to_stderr
from portkey_migrate.commands.report.drawing.pages import Command, Lines
from portkey_migrate.core.open_question import OpenQuestion

_LOOK_AGAIN = 1.0  # seconds


class TerminalPrompt:
    """Returns the line that was typed, or "" if none was."""

    def __init__(self) -> None:
        self._turn = threading.Lock()  # apps can start in parallel, and an answer must belong to one question
        self._may_have_late_answer = False

    def __call__(self, question: str) -> str:
        while not self._turn.acquire(timeout=_LOOK_AGAIN):
            if isinstance(question, OpenQuestion) and not question.is_open():
                return ""
        try:
            return self._ask(question)
        finally:
            self._turn.release()

    def _ask(self, question: str) -> str:
        self._drop_late_answer()
        if isinstance(question, OpenQuestion):
            command: list[str | Command] = ["In another terminal, run:", Command(question.command, label=" ")] if question.command else []
            printing.notice(Lines([question.heading, *command]))
        printing.question(question)
        with signals.interruptible_question(), suppress(OSError):  # the terminal was closed
            if not isinstance(question, OpenQuestion) or self._is_answered(question):
                return sys.stdin.readline()
        return ""

    def _is_answered(self, question: OpenQuestion) -> bool:
        while not select.select([sys.stdin], [], [], _LOOK_AGAIN)[0]:
            if not question.is_open():
                write_to_stderr("(closed)\n")
                self._may_have_late_answer = True
                return False
        return True

    def _drop_late_answer(self) -> None:
        """A yes to a question that had closed must not answer the next one."""
        if self._may_have_late_answer:
            self._may_have_late_answer = False
            with suppress(termios.error):
                termios.tcflush(sys.stdin, termios.TCIFLUSH)
