"""The app's certificate was deleted from the source, so the routes on the target would have none."""

from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, app: str) -> None:
    names = [str(one["metadata"]["name"]) for one in world.store.list("source", "Secret", app)]
    world.store.delete("source", "Secret", app, next(name for name in names if name.endswith("-tls")), INITIAL_WRITER)


SCENARIO = Scenario("tls-secret-missing", "The Ingress's TLS Secret is not on the source.", apply, needs=("host",))
