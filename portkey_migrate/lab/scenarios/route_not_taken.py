"""The endpoints of the app's `pm-to` Services on the target stop changing, so the relays of the source reach nothing after the switchover."""

from portkey_migrate.lab.environment import environment_of
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, app: str) -> None:
    names = [service["metadata"]["name"] for service in world.store.list("target", "Service", app)]
    environment_of(world).stuck_services |= {("target", app, name) for name in names if name.startswith("pm-to-")}


SCENARIO = Scenario("route-not-taken", "The target does not open the way from its entrance to the app.", apply, after="started", needs=("host",))
