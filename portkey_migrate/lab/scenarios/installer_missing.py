"""The registry does not have the installer image of the plan, for example after a typing error (facts/talos#the-installer-image)."""

from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, _node: str) -> None:
    world.registries_are_empty = True


SCENARIO = Scenario("installer-missing", "The registry does not have the installer image.", apply, subject="node")
