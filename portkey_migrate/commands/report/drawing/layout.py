"""Pages as fixed-width text, drawn by rich.

This module chooses the widths of columns, and shows a column that does not fit below its row, because rich would cut names to make a table fit.
"""

import re
from collections.abc import Iterable, Sequence
from itertools import groupby

import rich.table
from rich.cells import cell_len, set_cell_size
from rich.text import Text

from portkey_migrate.commands.report.drawing.pages import Block, Column, Command, Line, Rule, Table, Verbatim
from portkey_migrate.commands.report.drawing.terminal import MARKS, Terminal, renderer

# ---- folding ----
# A name or a command can still be copied from the screen after its sentence is folded.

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


# ---- tables and pages ----

_GAP = 2
_LEAST = 16  # narrower prose is hard to read
_LINES = 2  # longer notes go below their row
_UNDER = 7


def widths(table: Table, total: int) -> list[int]:
    """The width of each column. A name keeps its width; prose columns share the rest, and keep room for a word of up to half a line."""
    rows = [row for row in table.rows if not isinstance(row, Rule)]
    out = [max([cell_len(column.title), *(cell_len(row[n]) for row in rows)]) for n, column in enumerate(table.columns)]
    least = {
        n: max([_LEAST, cell_len(column.title), *(min(_longest_part(row[n], total), total // 2) for row in rows)])
        for n, column in enumerate(table.columns)
        if total and column.folds
    }
    while total and _width(out) > total:
        shrinkable = [n for n, width in least.items() if out[n] > width]
        if not shrinkable:
            break
        out[max(shrinkable, key=lambda n: out[n])] -= 1
    return out


def _longest_part(cell: str, total: int) -> int:
    """The longest word or command, which is never broken."""
    return longest_word(joined(cell, total // 2))


def _width(columns: Sequence[int]) -> int:
    return sum(columns) + _GAP * (len(columns) - 1) + 1


def table(table_: Table, total: int) -> list[str]:
    """A table with its titles. Columns that do not fit beside a row are shown below it, and so is a single cell with a word that is too long."""
    below = _below(table_, total)
    kept = [n for n in range(len(table_.columns)) if n not in below]
    columns = [table_.columns[n] for n in kept]
    wide = widths(_part(table_, kept), total)
    place = _width(wide) + _GAP  # the position of a text that fits beside its row
    note = next((table_.columns[n].title for n in below if table_.columns[n].below), "")
    titles = _row([column.title for column in columns], wide, total) if any(column.title for column in columns) else []
    out = _beside(titles, [note], place, total) if note and place + len(note) <= total else titles
    for row in table_.rows:
        if isinstance(row, Rule):
            out += [f" {line}" for line in fold(row.text, max(total - 1, 0))]
            continue
        too_wide = [n for n, width in zip(kept, wide, strict=True) if table_.columns[n].folds and _longest_part(row[n], total) > width]
        cells = ["" if n in too_wide else row[n] for n in kept]
        out += _beside(_row(cells, wide, total), [*(row[n] for n in too_wide), *_texts_below(table_, below, row)], place, total)
    return out


def _beside(lines: list[str], texts: Sequence[str], place: int, total: int) -> list[str]:
    """A row with the texts of the columns that do not fit: beside it if there is one short text, else below."""
    if len(lines) == len(texts) == 1 and texts[0] and place + cell_len(texts[0]) <= total:
        return [lines[0] + " " * (place - cell_len(lines[0])) + texts[0]]
    return [*lines, *(" " * _UNDER + line for text in texts for line in fold(text, total - _UNDER))]


def _part(table_: Table, kept: Sequence[int]) -> Table:
    rows = tuple(row if isinstance(row, Rule) else tuple(row[n] for n in kept) for row in table_.rows)
    return Table(tuple(table_.columns[n] for n in kept), rows)


def _below(table_: Table, total: int) -> list[int]:
    """The columns that go below their row: first the notes, then from the right until the rest fits. The first name stays."""
    notes = [n for n, column in enumerate(table_.columns) if column.below]
    wide = widths(table_, total)
    if not total or (_width(wide) <= total and not _cramped(table_, wide, notes)):
        return []
    below = notes
    names = [n for n, column in enumerate(table_.columns) if not column.marks and n not in notes]
    while len(names) > 1 and _width(widths(_part(table_, [n for n in range(len(table_.columns)) if n not in below]), total)) > total:
        below = [*below, names.pop()]
    return sorted(below)


def _cramped(table_: Table, wide: Sequence[int], notes: Sequence[int]) -> bool:
    """Whether a note would take more than two lines beside its row."""
    return any(len(fold(row[n], wide[n])) > _LINES for row in table_.rows if not isinstance(row, Rule) for n in notes)


def _texts_below(table_: Table, below: Sequence[int], row: Sequence[str]) -> list[str]:
    """The texts below a row. Short cells share a line. Each note has its own line, the first one without its title."""
    used = [n for n in below if row[n] not in ("", "-")]
    short = [f"{_label(table_.columns[n])}: {row[n]}" if table_.columns[n].title else row[n] for n in used if not table_.columns[n].below]
    first = next((n for n in below if table_.columns[n].below), None)
    notes = [row[n] if n == first else f"{_label(table_.columns[n])}: {row[n]}" for n in used if table_.columns[n].below]
    return [*([", ".join(short)] if short else []), *notes]


def _label(column: Column) -> str:
    """A title within a line."""
    return column.title.lower().replace("k3s", "K3s")


def _row(texts: Sequence[str], wide: Sequence[int], total: int) -> list[str]:
    """A row with folded cells is a grid of its own, because rich has no cells that span columns, for rules and for texts below a row."""
    if all(cell_len(cell) <= width for cell, width in zip(texts, wide, strict=True)):  # a grid takes 1 ms, and `status` has up to 200 rows
        return [f" {(' ' * _GAP).join(map(set_cell_size, texts, wide, strict=True))}".rstrip()]
    grid = rich.table.Table.grid(*(rich.table.Column(width=width) for width in wide), padding=(0, _GAP, 0, 0), collapse_padding=False, pad_edge=True)
    grid.add_row(*(Text(joined(cell, total // 2)) for cell in texts))
    lines = renderer().render_lines(grid, renderer().options.update_width(_width(wide) + _GAP), pad=False)
    return [f" {''.join(part.text for part in line)}".replace(JOINER, " ").rstrip() for line in lines]


def text(blocks: Iterable[Block], terminal: Terminal) -> str:
    """A page as text, folded at the width of the terminal. Commands are never folded."""
    out: list[str] = []
    for block in blocks:
        match block:
            case Line(content, indent, _, prefix):
                out += fold(prefix + content, terminal.width, indent)
            case Command(content, note, label):
                head = f"{label} {content}" if label else content
                note_text = f"      ({note})" if note else ""
                fits = not terminal.width or not note or cell_len(head + note_text) <= terminal.width
                out += [head + note_text] if fits else [head, *(" " * 6 + line for line in fold(f"({note})", terminal.width - 6))]
            case Table():
                out += table(block, terminal.width)
            case Verbatim(lines, _):
                out += lines
    return terminal.print("\n".join(line.rstrip() for line in out))
