"""Reads what a command has written to a pseudo-terminal, as it stands on the screen at the end."""

import os
import re
from contextlib import suppress

_CLEAR_LINE, _UP = "\x1b[2K", "\x1b[1A"
_PARTS = re.compile(r"(\x1b\[[0-9;]*[A-Za-z]|\n)")


def read_to_end(screen: int) -> str:
    """Reads until the command has ended, and closes the file descriptor."""
    data = b""
    with suppress(OSError):  # Linux reports the end as an error
        while part := os.read(screen, 65536):
            data += part
    os.close(screen)
    return data.decode(errors="replace")


def final_lines(output: str) -> list[str]:
    """Without colours, and without the lines that were replaced. It knows only the control sequences that `migrate` uses for its progress."""
    lines = [""]
    for part in _PARTS.split(output.replace("\r", "")):
        if part == "\n":
            lines.append("")
        elif part == _CLEAR_LINE:
            lines[-1] = ""
        elif part == _UP:
            lines.pop()
        elif not part.startswith("\x1b"):
            lines[-1] += part
    return lines if lines[-1] else lines[:-1]
