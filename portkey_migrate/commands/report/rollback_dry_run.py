"""`migrate rollback --dry-run`: the runbooks, and then what the checks of the rollback have found."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

from portkey_migrate.commands.report.drawing.pages import Block, Line
from portkey_migrate.commands.report.failures import Failure
from portkey_migrate.commands.report.rollback_runbooks import RollbackRunbooks
from portkey_migrate.core.errors import MigrateError
from portkey_migrate.core.text import listed


class RollbackDryRun(NamedTuple):
    """`moves/control/rollback_dry_run.py` describes the fields."""

    runbooks: RollbackRunbooks
    refusals: Sequence[MigrateError] = ()
    notes: Sequence[str] = ()
    checked: Sequence[str] = ()
    not_checked: Sequence[str] = ()

    def names(self) -> list[str]:
        return self.runbooks.names()

    def document(self) -> dict[str, Any]:
        refusals = [Failure(refusal).document() for refusal in self.refusals]
        return {**self.runbooks.document(), "refusals": refusals, "notes": [*self.notes], "notChecked": [*self.not_checked]}

    def blocks(self, *, wide: bool) -> list[Block]:
        out = [*self.runbooks.blocks(wide=wide), *(Line(note, prefix="· ") for note in dict.fromkeys(self.notes))]
        if self.not_checked:
            out.append(Line(f"Only the real rollback can check: {listed(self.not_checked)}.", prefix="· "))
        if not self.refusals:
            out += [Line(f"No check refuses the rollback of {listed(self.checked)} now.", prefix="✔ ")] if self.checked else []
            return [*out, self.runbooks.next_command()]
        out.append(Line("The rollback would be refused now:", strong=True))
        for refusal in self.refusals:
            out += Failure(refusal).blocks(wide=wide)
        return out
