"""Lets the simulated time pass."""

from collections.abc import Callable
from typing import Any

from portkey_migrate.lab.world import Simulation


class LabTime:
    """The base class of everybody who waits in a simulation."""

    world: Simulation

    def wait(self, seconds: float) -> None:
        self.world.run_until(self.world.now + seconds)

    def wait_until(self, condition: Callable[[], Any], within: float = 120.0) -> float:
        """Runs the world event by event until the condition is true. Returns the simulated seconds."""
        started = self.world.now
        while not condition():
            next_time = self.world.next_time
            assert next_time is not None, "no event is left"
            assert next_time <= started + within, f"the condition is not true within {within} s"
            self.world.step()
        return self.world.now - started
