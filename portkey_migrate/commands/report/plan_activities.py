"""The table of `migrate plan app NAME`: a row for each line that the move will show on a terminal (`progress/activities.py`)."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from portkey_migrate.commands.report.drawing.pages import Column, Rule, Table
from portkey_migrate.commands.report.progress.activities import activity_of
from portkey_migrate.core.items import Confirm, Item, Question, Undo
from portkey_migrate.core.steps import OnRollback, Step

_COLUMNS = (Column("TO STATE"), Column("WHAT HAPPENS"), Column("DOWN", marks=True), Column("UNDO", folds=True))
_WITHOUT_UNDO = {OnRollback.STAYS: "none: it stays", OnRollback.IMPOSSIBLE: "none is possible", OnRollback.NOTHING: "-"}


@dataclass
class _Row:
    state: str
    title: str
    is_down: bool
    undo: str = "-"


def activities(view: Any, switchover: Rule) -> Table:
    """`view`: see `moves/control/preview.py`. `switchover` is drawn before the step that lets users write on Talos."""
    rows: list[_Row | Rule] = []
    for line, item in zip(view.lines, view.items, strict=True):
        if line.switchover and switchover not in rows:
            rows.append(switchover)
        if not (title := "Ask you" if isinstance(item, (Confirm, Question)) else activity_of(item).title):
            continue
        row = rows[-1] if rows else None
        if not isinstance(row, _Row) or (row.state, row.title) != (line.transition, title):
            rows.append(row := _Row(line.transition, title, line.down))
        if row.undo == "-" or (isinstance(item, Step) and item.on_rollback is OnRollback.IMPOSSIBLE):
            row.undo = _undo(item)
    return Table(_COLUMNS, tuple(row if isinstance(row, Rule) else (row.state, row.title, "▌" if row.is_down else "", row.undo) for row in rows))


def _undo(item: Item) -> str:
    if not isinstance(item, Step):
        return "-"
    return _WITHOUT_UNDO.get(item.on_rollback) or activity_of(Undo(item)).title or "in the rollback"
