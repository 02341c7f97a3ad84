"""The command of a Pod that only makes its node pull images. No image has it, so the container cannot start.

Reproduces facts/kubernetes#image-pulls.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from portkey_migrate.lab.programs import Exit, Program

if TYPE_CHECKING:
    from portkey_migrate.lab.world import Simulation

_START_ERROR = 128


class Main(Program):
    def step(self, world: Simulation, now: float) -> Exit:
        return Exit(_START_ERROR)
