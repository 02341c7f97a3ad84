"""The only module of the command line that prints text from outside. It escapes the text, or gets lines that are already escaped."""

import os
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any
lazy import json
lazy import shutil

from portkey_migrate.commands.cli.closed_pipes import write_to_stderr, write_to_stdout
from portkey_migrate.commands.cli.live_lines import LiveLines
from portkey_migrate.commands.report.drawing import formats
from portkey_migrate.commands.report.drawing.layout import fold
from portkey_migrate.commands.report.drawing.pages import Command, Lines, Page, shown
from portkey_migrate.commands.report.drawing.terminal import terminal_of
from portkey_migrate.commands.report.progress.progress import question_page
lazy from portkey_migrate.commands.cli import manual

_INDENT = 6
#: What is running now. It may be shown only if `updates_lines()` is true, and all other output clears it.
LIVE = LiveLines()
os.register_at_fork(before=LIVE.pause, after_in_parent=LIVE.resume, after_in_child=LIVE.keep)


def updates_lines() -> bool:
    """Whether stderr is a terminal that can clear a line."""
    return sys.stderr.isatty() and os.environ.get("TERM") != "dumb"


@contextmanager
def busy(title: str) -> Iterator[None]:
    """Shows on a terminal that a command is working, and for how long it has printed nothing."""
    with LIVE.busy(title if updates_lines() else ""):
        yield


def busy_with(title: str) -> None:
    """Says inside `busy` what the command does next."""
    LIVE.retitle(title)


def result(page: Page, fmt: str = "table") -> None:
    """Prints the result of a command on stdout."""
    LIVE.clear()
    text = formats.render(page, fmt, terminal_of(sys.stdout))
    write_to_stdout(text)
    if fmt in ("table", "wide"):
        _name_files_of_the_manual(text)


def _name_files_of_the_manual(text: str) -> None:
    """Messages have the path in the repository, because plans and journals keep them for other computers."""
    if "docs/" in text:
        for file in manual.files_named_in(text):
            write_to_stderr(formats.render(Lines([Command(str(file), label="Manual:")]), "table", terminal_of(sys.stderr)))


def redraws() -> bool:
    """Whether stdout is a terminal that can be cleared."""
    return sys.stdout.isatty() and os.environ.get("TERM") != "dumb"


def screen(page: Page, fmt: str) -> None:
    """Replaces the content of the terminal. What does not fit is left out at the end, because the terminal would scroll the beginning away."""
    LIVE.clear()
    terminal = terminal_of(sys.stdout)
    height = shutil.get_terminal_size().lines - 1
    lines = formats.render(page, fmt, terminal).splitlines()
    if len(lines) > height:
        lines = [*lines[: height - 1], f"{len(lines) - height + 1} more lines. To see them, enlarge the window."]
    sys.stdout.write("\x1b[H" + "".join(line + "\x1b[K\n" for line in lines) + "\x1b[J")  # overwritten line by line, because clearing flickers
    sys.stdout.flush()


def document(text: str) -> None:
    """Prints a file that another program opens, such as HTML, on stdout. A terminal would execute control characters in it, so it must have none."""
    LIVE.clear()
    sys.stdout.buffer.write(text.encode())
    sys.stdout.flush()


def qr_code(draw: Callable[[bool], Sequence[str]]) -> None:
    """Prints a QR code if stdout is a terminal. Cameras expect dark squares on a light ground, so it sets both colours if the terminal has any."""
    terminal = terminal_of(sys.stdout)
    if sys.stdout.isatty() and not terminal.ascii:
        lines = [f"\x1b[30;107m{line}\x1b[0m" for line in draw(False)] if terminal.colour else draw(True)  # noqa: FBT003 - the lambda has no keyword
        sys.stdout.write("\n".join(["", *lines, "", ""]))
        sys.stdout.flush()


def notice(page: Page, *, wide: bool = False) -> None:
    """Prints a message that is not the result, on stderr."""
    LIVE.clear()
    text = formats.render(page, "wide" if wide else "table", terminal_of(sys.stderr))
    write_to_stderr(text)
    _name_files_of_the_manual(text)


def question(text: str) -> None:
    """Prints a question on stderr. The cursor stays on its line."""
    LIVE.clear()
    terminal = terminal_of(sys.stderr)
    write_to_stderr(formats.render(question_page(text, terminal.width), "table", terminal).rstrip("\n") + " ")


def progress(lines: Iterable[str]) -> None:
    """Prints lines of progress on stderr. They are folded here, because a terminal would continue a long line at the margin."""
    LIVE.clear()
    terminal = terminal_of(sys.stderr)
    width = terminal.width if sys.stderr.isatty() else 0
    write_to_stderr("".join(terminal.print(part.rstrip()) + "\n" for line in lines for part in fold(line, width, _INDENT)))


def log_line(line: str) -> None:
    """Prints a line of the log on stderr. It is not folded, so that `grep` finds all of it."""
    LIVE.clear()
    write_to_stderr(terminal_of(sys.stderr).print(shown(line)) + "\n")


def event(data: Mapping[str, Any]) -> None:
    """Prints one event as a line of JSON, in ASCII."""
    LIVE.clear()
    write_to_stderr(json.dumps(dict(data), default=str) + "\n")
