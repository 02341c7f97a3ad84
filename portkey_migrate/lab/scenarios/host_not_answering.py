"""The app on the source is ready, but answers 500 already before its move."""

from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, app: str) -> None:
    environment_of(world).broken_apps["source", app] = 500


SCENARIO = Scenario("host-not-answering", "The app answers 500 before its move.", apply, needs=("host",))
