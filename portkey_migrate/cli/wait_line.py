"""The line on a terminal that shows the state of a wait."""

from __future__ import annotations

import io
import sys

from rich.live_render import LiveRender
from rich.text import Text

from portkey_migrate.cli.closed_pipes import write_to_stderr
from portkey_migrate.report.terminal import plain_console, terminal_of

_CUT = "..."


class _Stderr(io.TextIOBase):
    def write(self, text: str) -> int:
        write_to_stderr(text)
        return len(text)


class WaitLine:
    """One line on stderr that is updated in place. rich's `Live` is not used, because it hides the cursor, also beyond a killed command."""

    def __init__(self) -> None:
        self._console = plain_console(file=_Stderr(), force_terminal=True, color_system=None)
        self._live = LiveRender("")

    def show(self, line: str) -> None:
        """`line` is already escaped."""
        terminal = terminal_of(sys.stderr)
        width = max(terminal.width - 1, len(_CUT) + 1)  # a line that fills the width wraps on some terminals, and could not be cleared
        text = Text(terminal._replace(colour=False).print(line))
        if text.cell_len > width:
            text.truncate(width - len(_CUT), overflow="crop")
            text.append(_CUT)
        self._console.size = (terminal.width, self._console.height)
        self._console.control(self._live.position_cursor())
        self._live.set_renderable(text)
        self._console.print(self._live)

    def clear(self) -> None:
        self._console.control(self._live.position_cursor())
        self._live = LiveRender("")
