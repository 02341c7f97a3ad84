"""The last lines on a terminal, which show what is running now."""

import io
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from rich.live_render import LiveRender
from rich.text import Text

from portkey_migrate.commands.cli.closed_pipes import write_to_stderr
from portkey_migrate.commands.report.drawing.terminal import plain_console, terminal_of
from portkey_migrate.core.text import duration

#: Returns the current lines, already escaped. Another thread calls it too.
GetLines = Callable[[], Sequence[str]]
_CUT = "..."
_TICK = 0.1  # seconds
_MOST = 12  # lines; those that have scrolled off the screen could not be cleared


class LiveLines:
    """Lines on stderr that are updated in place. rich's `Live` is not used, because it hides the cursor, also beyond a killed command."""

    def __init__(self) -> None:
        self._console = plain_console(file=io.StringIO(), force_terminal=True, color_system=None)
        self._live = LiveRender("")
        self._lines: Sequence[str] = ()
        self._source: GetLines | None = None  # None: nothing may be drawn, for example during a question
        self._title, self._silent_since = "", 0.0  # of the line that counts seconds while the source has no lines
        self._drawing = threading.RLock()
        self._redrawer: threading.Thread | None = None  # noqa: TID251 (see `resume`)
        self._is_paused = threading.Event()

    @contextmanager
    def busy(self, title: str) -> Iterator[None]:
        """Keeps the lines current for the time of a command. Until it prints anything, they count its seconds."""
        self._title = title
        self.show()
        self.resume()
        try:
            yield
        finally:
            self._title = ""
            self.pause()
            self.clear()

    def retitle(self, title: str) -> None:
        if self._title:
            self._title = title
            self.show()

    def show(self, source: GetLines = lambda: ()) -> None:
        """Draws the lines of `source` until the next output. Without any, it counts the seconds."""
        with self._drawing:
            self._source, self._silent_since = source, now()
            self._redraw()

    def resume(self) -> None:
        def keep_current() -> None:
            while not self._is_paused.wait(_TICK):
                self._redraw()

        if self._title:
            self._is_paused.clear()
            self._redrawer = threading.Thread(target=keep_current, daemon=True)  # noqa: TID251 (it counts the time of the operator, also in the lab)
            self._redrawer.start()

    def pause(self) -> None:
        """Ends the thread. A rehearsal forks for each command, and the child would inherit the locks that the thread holds."""
        if self._redrawer is not None:
            self._is_paused.set()
            self._redrawer.join()
            self._redrawer = None

    def _redraw(self) -> None:
        with self._drawing:
            if (source := self._source) is not None:
                seconds = int(now() - self._silent_since) if self._title else 0
                lines = source() or ([f"◐ {self._title}  {duration(seconds)}"] if seconds else ())
                if lines != self._lines:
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
        self._replace(live if lines else LiveRender(""), lines, drawn.get())

    def clear(self) -> None:
        with self._drawing:
            self._source = None
            if self._lines:
                self._replace(LiveRender(""), (), "")

    def _replace(self, live: LiveRender, lines: Sequence[str], drawn: str) -> None:
        """One write, because clearing first would flicker. It follows the drawing, in which a signal handler can have called `keep`."""
        earlier, self._live, self._lines = self._live, live, lines
        write_to_stderr(f"{earlier.position_cursor()}{drawn}")

    def keep(self) -> None:
        """Leaves the lines on the screen, because replacing them would erase the message of a signal handler. The next ones begin at the cursor."""
        self._source, self._live, self._lines, self._title = None, LiveRender(""), (), ""


def now() -> float:
    return time.monotonic()  # noqa: TID251 (the clock of the lab is not that of the operator)
