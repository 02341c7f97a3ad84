"""Relocations whose rollback release 0.4.0 has begun. It has copied the files back over the old ones, so a new rollback replaces it."""

from collections.abc import Iterable
from itertools import islice

from portkey_migrate.core.items import Item
from portkey_migrate.core.model.relocation import Relocation
from portkey_migrate.data.relocation.folders import Age
from portkey_migrate.data.relocation.passes import CopyIntoFolder
from portkey_migrate.data.relocation.switch import SwitchVolume
from portkey_migrate.journal.rows import Row, Subject, Transition
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.rollback.relocations import BegunRelocations
from portkey_migrate.moves.subjects.subjects import Subjects


def load_relocations(subjects: Subjects, subject: Subject) -> BegunRelocations:
    """What the journal has about the relocations of a task."""
    journal = subjects.journal
    has_such_rollback = any(_has_undos(journal.rows(move.id)) for move in journal.transitions(subject.id))
    return _CopiedInPlace(subjects, subject) if has_such_rollback else BegunRelocations(subjects, subject)


class _CopiedInPlace(BegunRelocations):
    """The relocations of a task with such a rollback."""

    @property
    def old_files(self) -> str:
        sent = self._kinds_of_rollbacks(self.first, only_sent=True)
        if CopyIntoFolder in sent and SwitchVolume not in sent:
            return ", some of which an unfinished copy back has replaced, so that the app may refuse them"
        return super().old_files

    def may_have_started(self, relocation: Relocation) -> bool:
        """After a complete copy back, the old directories are current. After a part of one, only the new ones can be used."""
        sent = self._kinds_of_rollbacks(relocation, only_sent=True)
        if SwitchVolume in sent:
            return False
        return CopyIntoFolder in sent or super().may_have_started(relocation)

    def replaces(self, rollback: Transition, *, to_old_files: bool) -> bool:
        return _has_undos(self.subjects.journal.rows(rollback.id)) or super().replaces(rollback, to_old_files=to_old_files)

    def _kept_without_start(self, last: Relocation) -> dict[tuple[str, Age], str]:
        """A rollback without a copy has left the newer files in the new directories, because their Node was deleted."""
        planned = self._kinds_of_rollbacks(last, only_sent=False)
        if SwitchVolume in planned and CopyIntoFolder not in planned:
            return self._all_kept(self.all)
        return super()._kept_without_start(last)

    def _kinds_of_rollbacks(self, relocation: Relocation, *, only_sent: bool) -> set[type[Item]]:
        kinds = set[type[Item]]()
        for rows in filter(_has_undos, islice(self._rows(relocation), 1, None)):
            kinds |= {type(stored_items.from_data(row.item)) for row in rows if row.attempt or not only_sent}
        return kinds


def _has_undos(rows: Iterable[Row]) -> bool:
    """The rollbacks of later releases have none."""
    return any(row.item["do"] == "undo" for row in rows)
