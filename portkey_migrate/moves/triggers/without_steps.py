"""The triggers that only write to the journal: they send no request, so they have no rollback to record."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Literal

from portkey_migrate.core.errors import Refused, Usage
from portkey_migrate.moves.kinds_node import last_server
from portkey_migrate.moves.state_machines.triggers import REOPEN, RESET, RESOLVE
from portkey_migrate.moves.triggers.model import Model

if TYPE_CHECKING:
    from portkey_migrate.journal.rows import Row
    from portkey_migrate.journal.writer import Journal


@dataclass
class _Returns(Model):
    journal: Journal

    def commit(self) -> None:
        self.journal.set_state(self.subject.id, self.state, direction="back")


@dataclass
class Reset(_Returns):
    """A result no longer counts, and there is nothing to undo."""

    trigger = RESET


@dataclass
class Reopen(_Returns):
    """An item of a phase was rolled back."""

    trigger = REOPEN

    def k3s_has_not_ended(self) -> None:
        if server := last_server(self.journal):
            raise Refused(f"nothing of {self.subject.id} can be moved again, because K3s ends with {server}")


@dataclass
class Resolve(Model):
    """The operator states whether a call without a reply was successful."""

    trigger = RESOLVE
    journal: Journal
    row: Row
    outcome: Literal["done", "undone"]
    confirm_typed: Callable[[str, str], bool]

    def operator_agrees(self) -> None:
        step = f"{self.row.transition}.{self.row.n}"
        if not self.confirm_typed(f"Step {step} will be recorded as {self.outcome}.", step):
            raise Usage(f"step {step} was not confirmed", hint=f"migrate resolve {step} --as {self.outcome} --confirm {step}")

    def commit(self) -> None:
        self.journal.resolve(self.row.transition, self.row.n, self.outcome, self.journal.who)
