"""The parts of a screen: lines, tables and commands, and a document with the same content. A format turns a page into text.

The text of a block is one line and may come from outside: `formats.render` escapes it. `prefix`, `label` and the cells of a column of marks are not
escaped, so text from outside must not go there.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple, Protocol

from portkey_migrate.commands.report.drawing.terminal import MARKS
from portkey_migrate.core.text import visible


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
NOTE_COLUMN = Column("NOTE", folds=True, below=True)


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
        """The same content as data, with its `kind`. The format adds `apiVersion`. Times are in UTC."""
        ...

    def names(self) -> list[str]:
        """The lines that `-o name` prints."""
        ...

    def blocks(self, *, wide: bool) -> list[Block]:
        """The screen, from top to bottom."""
        ...


class Lines(NamedTuple):
    """A few sentences that need no document, such as a question or a message of the lab. A plain text stands for a `Line`."""

    lines: Sequence[str | Line | Command]

    def document(self) -> dict[str, Any]:
        return {"lines": self.names()}

    def names(self) -> list[str]:
        return [line if isinstance(line, str) else line.text for line in self.lines]

    def blocks(self, *, wide: bool) -> list[Block]:
        return [Line(line) if isinstance(line, str) else line for line in self.lines]


# ---- escaping ----
# Text from outside is escaped once, before a format gets the page. So all marks, colours and line breaks on a screen come from `migrate`
# (docs/decisions/0036-text-from-outside.md).

#: The characters that are kept at the beginning and the end of a text. A long message must not scroll a question off the screen.
_FIRST, _LAST = 1500, 500
_NO_MARKS = str.maketrans({mark: f"\\u{ord(mark):04x}" for mark in MARKS})


def shown(text: str) -> str:
    """One line without control characters, line breaks or our marks, and of limited length."""
    if len(text) > _FIRST + _LAST:
        text = f"{text[:_FIRST]} … {len(text) - _FIRST - _LAST} characters left out … {text[-_LAST:]}"
    return complete(text)


def complete(text: str) -> str:
    """Like `shown`, but of any length. For text that the operator has to read in full."""
    return text if text.isascii() and text.isprintable() else visible(text).translate(_NO_MARKS)


def escaped(block: Block) -> Block:
    match block:
        case Line():
            return block._replace(text=shown(block.text))
        case Command():
            return block._replace(text=shown(block.text), note=shown(block.note))
        case Verbatim():
            return block._replace(lines=tuple(map(complete, block.lines)))
        case Table(columns, rows):
            titled = tuple(column._replace(title=shown(column.title)) for column in columns)
            return Table(titled, tuple(_row(block, row) for row in rows))


def _row(table: Table, row: tuple[str, ...] | Rule) -> tuple[str, ...] | Rule:
    if isinstance(row, Rule):
        return Rule(shown(row.text))
    return tuple(cell if column.marks else shown(cell) for cell, column in zip(row, table.columns, strict=True))
