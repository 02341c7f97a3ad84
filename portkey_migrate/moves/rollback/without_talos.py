"""The rows of a rollback that wait until Talos runs again.

A rollback without Talos records them in their places, with the effect `postponed`, and skips them. The next `migrate rollback` runs them as
a transition of its own.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from portkey_migrate.core import items
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.items import Check, Undo
from portkey_migrate.core.model import Ref
from portkey_migrate.core.model.effects import POSTPONED
from portkey_migrate.core.steps import Step
from portkey_migrate.data.copy import copies
from portkey_migrate.journal.rows import NewRow, Row
from portkey_migrate.moves import registry, stored_items

if TYPE_CHECKING:
    from portkey_migrate.journal.writer import Journal

#: `Transition.why` of the rollback that runs them.
COMPLETES = "completes the rollback that was made while Talos was off"
#: What only the machine that ran the app can confirm.
_OF_THE_MACHINE = ("pods-ended:target", "stopped:target")


def needs_machine(row: Row | NewRow, context: Context) -> bool:
    """Whether a row needs the machine of Talos on which the app has run."""
    ref = _object(row, context)
    if ref is not None and ref.system == copies.SYSTEM:
        return "target" in copies.Pass.of(ref).sides(ref.kind)
    return row.item.get("effect") in _OF_THE_MACHINE


def needs_talos(row: Row | NewRow, context: Context) -> bool:
    """Whether a row needs that machine, or the API server of Talos."""
    item, ref = stored_items.from_data(row.item), _object(row, context)
    if isinstance(item, Check):
        return "target" in registry.check_by_id(item.check).reads
    return (ref is not None and ref.system == "target") or needs_machine(row, context)


def waits_for_talos(row: Row | NewRow, context: Context) -> bool:
    """Whether a rollback without Talos postpones a row: it needs Talos, or must not run before the rows that do."""
    item = stored_items.from_data(row.item)
    return needs_talos(row, context) or (isinstance(item, (Step, Undo)) and items.step_of(item).needs_target)


def postponed(row: NewRow) -> NewRow:
    """The row without its own effect, which screens would take for a fact."""
    return replace(row, item={**row.item, "effect": POSTPONED})


def is_postponed(row: Row | NewRow) -> bool:
    return row.item.get("effect") == POSTPONED


def rows_to_complete(journal: Journal, subject_id: str) -> list[NewRow]:
    """The rows that the latest transition of a subject has postponed."""
    rows = [row for transition in journal.transitions(subject_id)[-1:] if transition.outcome == "done" for row in journal.rows(transition.id)]
    return [NewRow(row.name, stored_items.to_data(stored_items.from_data(row.item)), row.change, row.undoes) for row in rows if is_postponed(row)]


def _object(row: Row | NewRow, context: Context) -> Ref | None:
    item = stored_items.from_data(row.item)
    if row.change is not None:
        return row.change.ref
    try:
        return items.step_of(item).ref(context) if isinstance(item, (Step, Undo)) else None
    except Unreachable as error:
        if error.data.get("cluster") != "target":
            raise
        return Ref("target", "", "", "")  # only Talos knows its name
