"""Ctrl-C: the first one finishes the current step and stops, the second one stops immediately."""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType

from portkey_migrate.commands.cli import printing
from portkey_migrate.commands.cli.closed_pipes import write_to_stderr
from portkey_migrate.core.errors import Interrupted


@contextmanager
def finish_current_step(stop: Callable[[], None]) -> Iterator[None]:
    """In this context the first SIGINT calls `stop`; the next one raises KeyboardInterrupt."""
    if threading.current_thread() is not threading.main_thread():
        yield  # only the main thread may set a signal handler
        return
    pressed: list[int] = []

    def on_signal(number: int, _: FrameType | None) -> None:
        if pressed:
            raise KeyboardInterrupt
        pressed.append(number)
        printing.keep_live_lines()
        write_to_stderr("\nStopping after the current step. Press Ctrl-C again to stop immediately.\nYou can continue later in both cases.\n")
        stop()

    before = signal.signal(signal.SIGINT, on_signal)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)


@contextmanager
def interruptible_question() -> Iterator[None]:
    """In this context Ctrl-C ends the command at once, because no step runs while a question is open.

    Python would otherwise continue to read the answer.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        yield
    except KeyboardInterrupt:
        raise Interrupted("interrupted at a question", safe="Every completed step is recorded.") from None
    finally:
        signal.signal(signal.SIGINT, before)
