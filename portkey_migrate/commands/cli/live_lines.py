"""The last lines on a terminal, which show what is running now."""

from __future__ import annotations

import io
import sys
import threading
from collections.abc import Sequence

from rich.live_render import LiveRender
from rich.text import Text

from portkey_migrate.commands.cli.closed_pipes import write_to_stderr
from portkey_migrate.commands.report.drawing.terminal import plain_console, terminal_of
from portkey_migrate.core.text import duration

_CUT = "..."
_TICK = 1.0  # seconds
_MOST = 12  # lines; those that have scrolled off the screen could not be cleared


class LiveLines:
    """Lines on stderr that are updated in place. rich's `Live` is not used, because it hides the cursor, also beyond a killed command."""

    def __init__(self) -> None:
        self._console = plain_console(file=io.StringIO(), force_terminal=True, color_system=None)
        self._live = LiveRender("")
        self._lines: Sequence[str] = ()
        self._counter: threading.Thread | None = None  # noqa: TID251 (see `count_seconds`)
        self._has_output = threading.Event()

    def count_seconds(self, title: str) -> None:
        """Shows for how long a command has been working, from its first second until it prints anything."""

        def redraw() -> None:
            seconds = 0
            while not self._has_output.wait(_TICK):
                seconds += 1
                self._draw([f"◐ {title}  {duration(seconds)}"])

        self._has_output.clear()
        self._counter = threading.Thread(target=redraw, daemon=True)  # noqa: TID251 (it counts the time of the operator, also in the lab)
        self._counter.start()

    def _stop_counting(self) -> None:
        if (counter := self._counter) is not None:
            self._has_output.set()
            counter.join()
            self._counter = None

    def show(self, lines: Sequence[str]) -> None:
        """`lines` are already escaped."""
        self._stop_counting()
        if not lines:
            self.clear()
        elif lines != self._lines:
            self._draw(lines)

    def _draw(self, lines: Sequence[str]) -> None:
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
        self._live, self._lines = LiveRender(""), ()
