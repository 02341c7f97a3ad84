"""Objects that somebody has deleted on Talos. A rollback has nothing to undo in them, and the next move needs them again."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from portkey_migrate.core.items import Undo
from portkey_migrate.core.model import Change, Observation, Ref
from portkey_migrate.core.model.results import CheckResult, ok, warn
from portkey_migrate.core.steps import Step

if TYPE_CHECKING:
    from portkey_migrate.journal.rows import Row

_DELETED = "deleted"  # the key in the values of a result


def result_if_deleted(row: Row, item: Step | Undo, change: Change, seen: Observation) -> CheckResult | None:
    """The result of a row of a rollback that would patch an object which is gone. None: the row has to run."""
    ref, needs_object = change.ref, isinstance(item, Step) and item.verbs == Step.verbs and change.after is not None
    patches = row.change.call == "patch" if row.change is not None else needs_object
    if ref.system != "target" or not patches or (seen.object is not None and not seen.deleting):
        return None
    if ref.kind == "Node":  # Talos creates it, and not `migrate`
        return ok(f"{ref.name} is not in the new cluster")
    return warn(f"{ref} was deleted outside of `migrate`, so nothing is left to undo", "", **{_DELETED: True})


def deleted_objects(rows: Iterable[Row]) -> list[Ref]:
    """The objects that a rollback did not find."""
    return [*dict.fromkeys(row.change.ref for row in rows if row.change is not None and row.result is not None and _DELETED in row.result.values)]
