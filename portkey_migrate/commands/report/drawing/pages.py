"""The parts of a screen: lines, tables and commands, and a document with the same content. A format turns a page into text.

The text of a block is one line and may come from outside: `formats.render` escapes it. `prefix`, `label` and the cells of a column of marks are not
escaped, so text from outside must not go there.
"""

from __future__ import annotations

from typing import Any, NamedTuple, Protocol


class Line(NamedTuple):
    """A sentence, folded at the width of the terminal. `indent` is for the lines after the first one."""

    text: str = ""
    indent: int = 2  # never 0: a folded message from outside must not start a line at the margin
    strong: bool = False  # bold in markdown
    prefix: str = ""  # a mark, a label or an indent before it


class Command(NamedTuple):
    """A command to type, never folded, and what it does."""

    text: str
    note: str = ""
    label: str = "Next:"


class Column(NamedTuple):
    title: str
    folds: bool = False  # prose: may be folded; a name never is
    below: bool = False  # prose that goes below its row if its column would be too narrow
    marks: bool = False  # each cell is a mark of `migrate`, or a dash


MARK_COLUMN = Column("", marks=True)


class Rule(NamedTuple):
    """A line across a table."""

    text: str


class Table(NamedTuple):
    columns: tuple[Column, ...]
    rows: tuple[tuple[str, ...] | Rule, ...]


class Verbatim(NamedTuple):
    """Text in another syntax, such as a diagram or lines to commit. It is never folded."""

    lines: tuple[str, ...]
    language: str = ""


Block = Line | Command | Table | Verbatim


class Page(Protocol):
    """One screen."""

    def document(self) -> dict[str, Any]:
        """The same content as data, with `apiVersion` and `kind`. Times are in UTC."""
        ...

    def names(self) -> list[str]:
        """The lines that `-o name` prints."""
        ...

    def blocks(self, *, wide: bool) -> list[Block]:
        """The screen, from top to bottom."""
        ...


class Lines(NamedTuple):
    """A few sentences that need no document, such as a question or a message of the lab."""

    lines: tuple[str, ...]

    def document(self) -> dict[str, Any]:
        return {"lines": list(self.lines)}

    def names(self) -> list[str]:
        return list(self.lines)

    def blocks(self, *, wide: bool) -> list[Block]:
        return [Line(line) for line in self.lines]
