"""Somebody has deleted the binding of the app's admission policy on the target."""

from portkey_migrate.lab.api.admission import BINDING
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, app: str) -> None:
    world.store.delete("target", BINDING, "", f"pm-fence-{app}.{app}", INITIAL_WRITER)


SCENARIO = Scenario("fence-deleted", "The binding of the app's admission policy is deleted on the target.", apply, after="prepared")
