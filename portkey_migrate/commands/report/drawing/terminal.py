"""An output stream with its width, colours and symbols, and the consoles of rich that write for it."""

import os
from functools import cache
from typing import IO, Any, NamedTuple

from rich.console import Console
from rich.text import Text

_STYLES = {"✔": "green", "✖": "red", "◐": "yellow", "‖": "cyan", "○": "dim", "▌": "red"}
#: `pages.py` replaces these marks in text from outside, so every mark that is left comes from `migrate` and gets its colour.
MARKS = frozenset({*_STYLES, "▏"})
_ASCII = str.maketrans("✔✖◐‖○▌▏→·—≥≤█░", "+x~=o||>--><#.")


def plain_console(**options: Any) -> Console:
    """A console that does not interpret text. `[red]` and `:smile:` can come from a cluster."""
    return Console(markup=False, emoji=False, highlight=False, force_jupyter=False, **options)


@cache
def renderer() -> Console:
    """The console that lays out and colours pages. It writes to no stream, and the environment does not affect it."""
    return plain_console(force_terminal=True, color_system="standard", no_color=False, width=80, height=25)


class Terminal(NamedTuple):
    width: int = 0  # 0 for a pipe or a file: lines are not folded
    colour: bool = False
    ascii: bool = False

    def print(self, text: str) -> str:
        """The text with colours or ASCII symbols, as the stream needs it."""
        if self.ascii:
            text = text.translate(_ASCII).encode("ascii", "backslashreplace").decode("ascii")
        if not self.colour:
            return text
        marked = Text(text)
        for mark, style in _STYLES.items():
            marked.highlight_words([mark], style)
        return "".join(part.style.render(part.text) if part.style else part.text for part in marked.render(renderer()))


def terminal_of(stream: IO[str]) -> Terminal:
    """The properties of a stream. NO_COLOR, FORCE_COLOR, TERM=dumb and COLUMNS are respected."""
    console = plain_console(file=stream)
    columns = os.environ.get("COLUMNS", "")
    width = int(columns) if columns.isdigit() else 0  # rich ignores it for a dumb terminal
    if not width and stream.isatty():
        width = console.width or renderer().width
    return Terminal(width, console.color_system is not None and not console.no_color, not _shows_symbols(stream))


def _shows_symbols(stream: IO[str]) -> bool:
    try:
        "✔◐‖→".encode(getattr(stream, "encoding", None) or "ascii")
    except LookupError, UnicodeEncodeError:
        return False
    return True
