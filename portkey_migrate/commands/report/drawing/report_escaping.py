"""Escapes text from outside once, before a format gets the page. So all marks, colours and line breaks on a screen come from `migrate`.

Why it happens here: docs/decisions/0036-text-from-outside.md.
"""

from __future__ import annotations

from typing import Any

from portkey_migrate.commands.report.drawing.pages import Block, Command, Line, Page, Rule, Table, Verbatim
from portkey_migrate.commands.report.drawing.terminal import MARKS
from portkey_migrate.core.text import visible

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


class Escaped:
    """A page with escaped texts. The document is not escaped, because its formats write ASCII."""

    def __init__(self, page: Page) -> None:
        self._page = page

    def document(self) -> dict[str, Any]:
        return self._page.document()

    def names(self) -> list[str]:
        return [shown(name) for name in self._page.names()]

    def blocks(self, *, wide: bool) -> list[Block]:
        return [_escaped(block) for block in self._page.blocks(wide=wide)]


def _escaped(block: Block) -> Block:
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
