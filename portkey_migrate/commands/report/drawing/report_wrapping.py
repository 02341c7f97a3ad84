"""Folds sentences with rich, so that a name or a command can still be copied from the screen."""

from __future__ import annotations

import re
from itertools import groupby

from rich.cells import cell_len
from rich.text import Text

from portkey_migrate.commands.report.drawing.terminal import MARKS, renderer

#: Stands for a space at which no line may break; rich breaks at U+00A0 too. It is for private use, so text from outside has it only escaped.
JOINER = "\ue000"
#: A command in backticks or at the end of a sentence, and a mark with the space before its word.
_ON_ONE_LINE = re.compile(rf"`migrate [^`]+`|(?<=: )migrate(?: [\w/.=@:-]+)+$|(?<![^ ])[{''.join(sorted(MARKS))}] (?=[^ ])")
_WORD = re.compile(r" *[^ ]+ *")


def joined(text: str, width: int) -> str:
    """The text with `JOINER` in each command that fits on a line. A longer one would continue at the margin, where it could imitate a line."""
    return _ON_ONE_LINE.sub(lambda found: found[0].replace(" ", JOINER) if cell_len(found[0]) < width else found[0], text)


def longest_word(text: str) -> int:
    """The least width at which rich breaks no word of the text. An indent counts as a part of the first word."""
    return max((cell_len(word.rstrip()) for word in _WORD.findall(text)), default=0)


def fold(text: str, width: int, indent: int = 0) -> list[str]:
    """A sentence as lines of at most `width` columns, broken at spaces only; width 0: one line. All lines but the first are indented."""
    if not width or cell_len(text) <= width:
        return [text]
    rest_width = max(width - indent, 1)
    text = joined(text, rest_width)
    first = next(iter(_lines(text, max(width, 1))), "")
    lines = [first, *(" " * indent + line for line in _lines(text.removeprefix(first).lstrip(" "), rest_width))]
    return [line.replace(JOINER, " ") for line in lines]


def _lines(text: str, width: int) -> list[str]:
    """A word that is longer than a line gets a line of its own, because rich would break or cut it."""
    lines: list[str] = []
    for too_long, words in groupby(_WORD.findall(text), key=lambda word: cell_len(word.rstrip()) > width):
        lines += words if too_long else (line.plain for line in Text("".join(words)).wrap(renderer(), width))
    return [line.rstrip() for line in lines]
