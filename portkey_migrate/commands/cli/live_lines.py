"""The last lines on a terminal, which show what is running now."""

from __future__ import annotations

import io
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from rich.live_render import LiveRender
from rich.text import Text

from portkey_migrate.commands.cli.closed_pipes import write_to_stderr
from portkey_migrate.commands.report.drawing.terminal import plain_console, terminal_of
from portkey_migrate.core.text import duration

_CUT = "..."
_TICK = 0.1  # seconds
_MOST = 12  # lines; those that have scrolled off the screen could not be cleared


class LiveLines:
    """Lines on stderr that are updated in place. rich's `Live` is not used, because it hides the cursor, also beyond a killed command."""

    def __init__(self) -> None:
        self._console = plain_console(file=io.StringIO(), force_terminal=True, color_system=None)
        self._live = LiveRender("")
        self._lines: Sequence[str] = ()
        self._title, self._silent_since = "", 0.0  # of the line that counts seconds
        self._counter: threading.Thread | None = None  # noqa: TID251 (see `_count`)
        self._has_output = threading.Event()
        self._counts_after_fork = False

    @contextmanager
    def busy(self, title: str) -> Iterator[None]:
        """Counts the seconds of a command until it prints anything, and again whenever `show` gets no lines."""
        self._title = title
        self.show(())
        try:
            yield
        finally:
            self._title = ""
            self.clear()

    def show(self, lines: Sequence[str]) -> None:
        """`lines` are already escaped."""
        if lines:
            self._stop_counting()
            self._draw(lines)
        elif self._counter is None:
            self.clear()
            self._silent_since = _now()
            self._count()

    def _count(self) -> None:
        def redraw() -> None:
            while not self._has_output.wait(_TICK) and self._title:
                if seconds := int(_now() - self._silent_since):
                    self._draw([f"◐ {self._title}  {duration(seconds)}"])

        if self._title:
            self._has_output.clear()
            counter = threading.Thread(target=redraw, daemon=True)  # noqa: TID251 (it counts the time of the operator, also in the lab)
            counter.start()
            self._counter = counter

    def _stop_counting(self) -> None:
        if (counter := self._counter) is not None:
            self._has_output.set()
            counter.join()
            self._counter = None

    def before_fork(self) -> None:
        """A rehearsal forks for each command, and the child would inherit the locks that the counter holds."""
        self._counts_after_fork = self._counter is not None
        self._stop_counting()

    def after_fork(self) -> None:
        if self._counts_after_fork:
            self._count()

    def _draw(self, lines: Sequence[str]) -> None:
        if lines == self._lines:
            return
        terminal = terminal_of(sys.stderr)
        width = max(terminal.width - 1, len(_CUT) + 1)  # a line that fills the width wraps on some terminals, and could not be cleared
        texts = [Text(terminal._replace(colour=False).print(line)) for line in lines[:_MOST]]
        for text in texts:
            if text.cell_len > width:
                text.truncate(width - len(_CUT), overflow="crop")
                text.append(_CUT)
        self._console.size = (terminal.width, self._console.height)
        live = LiveRender(Text("\n").join(texts))
        with self._console.capture() as drawn:
            self._console.print(live)
        self._replace(live, lines, drawn.get())

    def clear(self) -> None:
        self._stop_counting()
        if self._lines:
            self._replace(LiveRender(""), (), "")

    def _replace(self, live: LiveRender, lines: Sequence[str], drawn: str) -> None:
        """One write, because clearing first would flicker. It follows the drawing, in which a signal handler can have called `keep`."""
        earlier, self._live, self._lines = self._live, live, lines
        write_to_stderr(f"{earlier.position_cursor()}{drawn}")

    def keep(self) -> None:
        """Leaves the lines on the screen, because replacing them would erase the message of a signal handler. The next ones begin at the cursor."""
        self._live, self._lines, self._title = LiveRender(""), (), ""


def _now() -> float:
    return time.monotonic()  # noqa: TID251 (the clock of the lab is not that of the operator)
