"""Phases: they open, soak and close together with their items."""

from __future__ import annotations

from typing import ClassVar, Never

from portkey_migrate.moves.kinds import Kind
from portkey_migrate.moves.state_machines.lifecycle import Lifecycle
from portkey_migrate.moves.state_machines.phase import CLOSED, OPEN, PENDING, PHASE, SOAKING


class Phases(Kind[Never]):
    name = "phase"
    has_steps = False
    meanings: ClassVar = {
        PENDING: "Nothing of the phase was moved",
        OPEN: "Its apps, nodes and tasks are being moved",
        SOAKING: "All of them have moved, and the soak time of the phase is running",
        CLOSED: "The phase is complete",
    }

    def lifecycle(self, method: str) -> Lifecycle:
        return PHASE

    def depends_on_clusters(self, method: str) -> bool:
        return True


PHASES = Phases()
