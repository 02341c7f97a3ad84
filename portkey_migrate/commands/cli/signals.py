"""What a running command does on Ctrl-C, SIGHUP and SIGTERM.

The first Ctrl-C finishes the current step and stops, and the second one stops immediately. SIGHUP and SIGTERM end the command at once, unless an app
is down: then it goes on until users are served, on either side.
"""

import os
import signal
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from pathlib import Path
from types import FrameType

from portkey_migrate.commands.cli import printing
from portkey_migrate.commands.cli.closed_pipes import write_to_stderr
from portkey_migrate.core.errors import Interrupted, MigrateError
from portkey_migrate.core.events import Event
from portkey_migrate.journal import state_files


@contextmanager
def _handling(numbers: Iterable[int], handler: Callable[[int, FrameType | None], None]) -> Iterator[None]:
    """Only the main thread may set a handler, so in other threads this changes nothing."""
    is_main = threading.current_thread() is threading.main_thread()
    with ExitStack() as earlier_handlers:
        for number in numbers if is_main else ():
            earlier_handlers.callback(signal.signal, number, signal.signal(number, handler))
        yield


# ---- Ctrl-C ----


def finish_current_step(stop: Callable[[], None]) -> AbstractContextManager[None]:
    """In this context the first SIGINT calls `stop`; the next one raises KeyboardInterrupt."""
    pressed: list[int] = []

    def on_signal(number: int, _: FrameType | None) -> None:
        if pressed:
            raise KeyboardInterrupt
        pressed.append(number)
        printing.LIVE.keep()
        write_to_stderr("\nStopping after the current step. Press Ctrl-C again to stop immediately.\nYou can continue later in both cases.\n")
        stop()

    return _handling([signal.SIGINT], on_signal)


@contextmanager
def interruptible_question() -> Iterator[None]:
    """In this context Ctrl-C ends the command at once, because no step runs while a question is open.

    Python would otherwise continue to read the answer.
    """
    try:
        with _handling([signal.SIGINT], signal.default_int_handler):
            yield
    except KeyboardInterrupt:
        raise Interrupted("interrupted at a question", safe="Every completed step is recorded.") from None


# ---- SIGHUP and SIGTERM ----

#: In the folder of the journal.
LOG = Path("runs", "without-terminal.log")


class LostTerminal:
    """Follows the events of one command, to know whether an app is down."""

    def __init__(self, state_folder: Path) -> None:
        self._log = state_folder / LOG
        self._down: set[str] = set()
        self._stop: Callable[[], None] = lambda: None
        self._signals: list[int] = []

    @property
    def is_lost(self) -> bool:
        return bool(self._signals)

    def on_event(self, event: Event) -> None:
        """The transition in which users are served again is completed. No other one begins a step."""
        if event["event"] == "down":
            self._down.add(event["subject"])
        elif event.get("stops_all_apps"):  # until the end of the command
            self._down.add("all apps")
        elif event["event"] == "up":
            self._down.discard(event["subject"])
        elif event["event"] == "state" and self._signals and not self._down:
            self._stop()

    @contextmanager
    def ends_downtime(self, down: Iterable[str], stop: Callable[[], None]) -> Iterator[None]:
        """`down`: the apps that are down already. `stop` ends the command before its next step."""
        self._down, self._stop = {*self._down, *down}, stop
        # `nohup` ignores SIGHUP, and then the whole command is meant to go on.
        handled = [number for number in (signal.SIGHUP, signal.SIGTERM) if signal.getsignal(number) == signal.SIG_DFL]
        with _handling(handled, self._on_signal):
            yield

    def _on_signal(self, number: int, _: FrameType | None) -> None:
        """A shell and the kernel can each send SIGHUP, so only a second SIGTERM insists."""
        if (not self._down and not self._signals) or (number == signal.SIGTERM and number in self._signals):
            signal.signal(number, signal.SIG_DFL)
            os.kill(os.getpid(), number)
            return
        if number == signal.SIGHUP and number not in self._signals:
            self._write_to_log()
        printing.LIVE.keep()
        if not self._signals:
            notice = f"\n{signal.Signals(number).name}: continuing until the users of {', '.join(sorted(self._down))} are served.\n"
            with suppress(OSError):
                os.write(2, notice.encode())  # the signal may have interrupted a write to `sys.stderr`
        self._signals.append(number)
        _replace(0, os.open(os.devnull, os.O_RDONLY))  # the answer to each question is no

    def _write_to_log(self) -> None:
        try:
            state_files.make_folder(self._log.parent)
            log = state_files.opened(self._log, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        except OSError, MigrateError:
            log = os.open(os.devnull, os.O_WRONLY)
        os.dup2(log, 1)
        _replace(2, log)


def _replace(stream: int, opened: int) -> None:
    if opened != stream:
        os.dup2(opened, stream)
        os.close(opened)
