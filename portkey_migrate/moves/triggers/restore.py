"""The triggers of `migrate rollback all --from-snapshots`.

A restore can put a subject into any state that it had before, whatever its arrows allow. So each of these triggers brings its own arrow.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import datetime

from portkey_migrate.core.items import Item
from portkey_migrate.core.steps import Step
from portkey_migrate.journal import outages
from portkey_migrate.journal.rows import NewRow, Transition
from portkey_migrate.moves.recorded import stored_items
from portkey_migrate.moves.state_machines.lifecycle import back
from portkey_migrate.moves.triggers.back import Rollback, _Back
from portkey_migrate.moves.triggers.rule import rule_of

RESTORE = "restore"


def new_rows(recipe: Sequence[Item]) -> list[NewRow]:
    return [NewRow(item.name, stored_items.to_data(item)) for item in recipe]


@dataclass
class Restored(_Back):
    """A transition with given rows. `of`: the transition that has taken the snapshots."""

    trigger = RESTORE
    given: Sequence[NewRow]
    of: int | None

    def __post_init__(self) -> None:
        super().__post_init__()
        self.life = self.life._replace(arrows=(back(RESTORE, self.life.states, self.dest),))

    def rows(self) -> tuple[Sequence[NewRow], int | None]:
        return self.given, self.of


@dataclass
class RestoreVms(Restored):
    """Stops, restores and starts the VMs. It ends only after `rewind` has told the journal what K3s has forgotten."""

    rewind: Callable[[Transition], None]
    unfinished: Transition | None = None

    def record(self) -> None:
        if self.unfinished is None:
            super().record()
        else:
            self.transition = self.unfinished

    def act(self) -> None:
        super().act()
        self.rewind(self.transition)


@dataclass
class Rewind(Restored):
    """Returns a subject to the state that it had when the snapshots were taken. An app counts as down until K3s is seen to serve it."""

    down_since: datetime | None  # None: it has no users

    def act(self) -> None:
        journal = self.subjects.journal
        if self.down_since is not None and not outages.is_down(journal.transitions(self.subject.id)):
            journal.record_outage_start(self.transition.id, self.down_since)


@dataclass
class ReturnMachine(Rollback):
    """The rollback of a Talos machine, before that of the apps. Talos is off and will not run again, so nothing is asked of it."""

    def rows(self) -> tuple[Sequence[NewRow], int | None]:
        rows, first = super().rows()
        return [row for row in rows if not self._needs_talos(row)], first

    def _needs_talos(self, row: NewRow) -> bool:
        item = stored_items.from_data(row.item)
        return isinstance(item, Step) and item.ref(self._context).system in ("target", "talos")

    @rule_of(Rollback.nobody_needs_it)
    def nobody_needs_it(self) -> None:
        """What has needed the machine has ended with Talos."""

    @rule_of(Rollback.rollback_is_safe)
    def rollback_is_safe(self) -> None:
        for id_ in self.method.rollback_checks:
            if id_ != "talos-keeps-quorum":
                self._require_check(id_)
