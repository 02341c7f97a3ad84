"""Draws advice for the operator. Prose is folded; a command or a line to commit stays on one line."""

import re

from portkey_migrate.commands.report.drawing.pages import Block, Command, Line
from portkey_migrate.core.hints import Fix

#: Markup in a text: backticks after a colon, at the end of a sentence or a clause.
_SET_OFF = re.compile(r"(?<=:) `([^`]+ [^`]+)`(?:[.;] |\.?$)")


def blocks(fix: Fix, label: str, before: str = "") -> list[Block]:
    """One line of a fix. `before`: a text for the same line, such as the name of the check."""
    if not fix.text:
        return [Command(before + fix.to_copy, label=label)]
    prose = Line(before + fix.text + (":" if fix.to_copy else ""), indent=len(label) + 1, prefix=f"{label} ")
    return [prose, Command(fix.to_copy, label=" " * len(label))] if fix.to_copy else [prose]


def with_commands(line: Line) -> list[Block]:
    """A text with each command that it sets off on a line of its own."""
    parts = _SET_OFF.split(line.text)
    return [Command(part, label=" " * (line.indent - 1)) if n % 2 else line._replace(text=part) for n, part in enumerate(parts) if part or not n]
