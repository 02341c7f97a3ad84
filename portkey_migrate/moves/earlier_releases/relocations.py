"""Reads an unfinished rollback of a relocation by release 0.4.0, which has copied the files back over the old ones. A new rollback replaces it."""

from collections.abc import Iterable, Sequence

from portkey_migrate.core.items import Undo
from portkey_migrate.data.relocation.passes import CopyIntoFolder
from portkey_migrate.data.relocation.switch import SwitchVolume
from portkey_migrate.journal.rows import Row
from portkey_migrate.moves.recorded import stored_items


def is_of_that_release(rows: Iterable[Row]) -> bool:
    """Later rollbacks have no undos."""
    return any(isinstance(stored_items.from_data(row.item), Undo) for row in rows)


def needs_new_directories(rollbacks: Iterable[Sequence[Row]]) -> bool | None:
    """False: the copy back is complete. True: it has only begun. None: the old files are untouched."""
    sent = []
    for rows in filter(is_of_that_release, rollbacks):
        sent += [stored_items.from_data(row.item) for row in rows if row.attempt]
    if any(isinstance(item, SwitchVolume) for item in sent):
        return False
    return True if any(isinstance(item, CopyIntoFolder) for item in sent) else None


def goes_without_copy(rollbacks: Iterable[Sequence[Row]]) -> bool:
    """Whether it gives the app its old files, because the Node with the newer ones was deleted."""
    kinds = set[type]()
    for rows in filter(is_of_that_release, rollbacks):
        kinds |= {type(stored_items.from_data(row.item)) for row in rows}
    return SwitchVolume in kinds and CopyIntoFolder not in kinds
