"""Markdown, for a ticket, a wiki or a pull request. Commands are formatted as code, so that they can be copied."""

import re
from collections.abc import Iterable

from portkey_migrate.commands.report.drawing.pages import Block, Column, Command, Line, Rule, Table, Verbatim
from portkey_migrate.commands.report.drawing.terminal import Terminal
from portkey_migrate.core.text import markdown


def render(blocks: Iterable[Block], terminal: Terminal) -> str:
    out: list[str] = []
    for block in blocks:
        match block:
            case Line("", _, _, _):
                continue
            case Line(text, _, strong, prefix):
                line = f"{prefix.strip()} {markdown(text)}".strip()
                out += [f"**{line}**" if strong else line, ""]
            case Command(text, note, label):
                out += [f"{label} {_code(text)}" + (f" ({markdown(note)})" if note else ""), ""]
            case Table():
                out += [*_table(block), ""]
            case Verbatim(lines, language):
                fence = _longer_than_any("\n".join(lines), 3)
                out += [f"{fence}{language}", *lines, fence, ""]
    return terminal.print("\n".join(out).rstrip("\n"))


def _code(text: str) -> str:
    """A code span that also works for a text with backticks."""
    fence = _longer_than_any(text, 1)
    return f"{fence}{text}{fence}" if fence == "`" else f"{fence} {text} {fence}"


def _longer_than_any(text: str, least: int) -> str:
    return "`" * max(least, 1 + max(map(len, re.findall("`+", text)), default=0))


def _table(table: Table) -> list[str]:
    """Columns that are empty in every row are left out."""
    rows = [row for row in table.rows if not isinstance(row, Rule)]
    used = [n for n, column in enumerate(table.columns) if n == 0 or any(row[n] for row in rows)]
    heads = [table.columns[n] for n in used]
    lines = ["| " + " | ".join(_title(column) for column in heads) + " |", "|" + " --- |" * len(heads)]
    for row in table.rows:
        cells = [row.text] + [""] * (len(used) - 1) if isinstance(row, Rule) else [row[n] for n in used]
        lines.append("| " + " | ".join(map(markdown, cells)) + " |")
    return lines


def _title(column: Column) -> str:
    return markdown(column.title).capitalize().replace("k3s", "K3s") or " "
