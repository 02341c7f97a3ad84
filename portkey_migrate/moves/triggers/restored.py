"""The triggers with which a restored journal records what the lost computer has done. They send nothing."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from portkey_migrate.core.steps import Step
from portkey_migrate.journal.rows import NewRow, Transition
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.recorded.copies_back import without_copies
from portkey_migrate.moves.triggers.back import Continue
from portkey_migrate.moves.triggers.forward import Advance


@dataclass
class RecordAdvance(Advance):
    """A transition of which the clusters show steps. The lost computer has passed its guards, which the changed objects would now fail."""

    record_rows: Callable[[Transition], None]
    has_ended: bool  # False: the next command resumes it

    def run_rule(self, name: str) -> None:
        """The lost computer has run the rules."""

    def run_check(self, id_: str) -> None:
        """The lost computer has run the checks."""

    def record(self) -> None:
        if (open_ := self.subjects.journal.open_transition(self.subject.id)) is None:
            super().record()
        else:
            self.transition = open_

    def act(self) -> None:
        self.record_rows(self.transition)

    def commit(self) -> None:
        if self.has_ended:
            super().commit()


@dataclass
class RecordRollback(Continue):
    """A rollback that the next command completes."""

    by_itself = False
    k3s_has_the_data: bool

    def rows(self) -> tuple[Sequence[NewRow], int | None]:
        if not self.k3s_has_the_data:
            self.changes.warning()  # finds the settings that go back. The command that completes the rollback names the rest
        rows, first = super().rows()
        return without_copy_back_steps(rows) if self.k3s_has_the_data else rows, first

    def act(self) -> None:
        """A restore changes no app."""

    def commit(self) -> None:
        """The transition stays open."""


def without_copy_back_steps(rows: Sequence[NewRow]) -> list[NewRow]:
    """The rows of a rollback for an app whose newest data is on K3s. Before K3s is opened, only undos and checks are left: no step writes data."""
    opens = next((n for n, row in enumerate(rows) if row.item.get("effect") == "allows-starts:source"), 0)
    return without_copies([row for n, row in enumerate(rows) if n >= opens or not isinstance(stored_items.from_data(row.item), Step)], [])
