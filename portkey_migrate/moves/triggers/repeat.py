"""The trigger `repeat`: a new transition for work that has not held, or whose values the owner has corrected (`moves/control/repetitions.py`)."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

from portkey_migrate.core.items import Item, Recipe
from portkey_migrate.moves.state_machines.lifecycle import REPEAT
from portkey_migrate.moves.triggers.forward import Advance


@dataclass
class Repeat(Advance):
    """It ends the unfinished transition of its subject, whose rows stay in the journal. So a rollback undoes the steps of both."""

    trigger = REPEAT
    items: Sequence[Item]
    why: str

    @cached_property
    def _recipe(self) -> Recipe:
        return {self.dest: self.items}

    def _reason(self) -> dict[str, int | str]:
        return {"of": self.subjects.journal.transitions(self.subject.id)[-1].id, "why": self.why}

    def record(self) -> None:
        self.execution.say({"event": "note", "text": f"{self.why}."})
        super().record()
