"""Somebody has deleted the relays of the app on the source."""

from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, app: str) -> None:
    for replica_set in list(world.store.list("source", "ReplicaSet", app)):
        if (name := replica_set["metadata"]["name"]).startswith("pm-relay-"):
            world.store.delete("source", "ReplicaSet", app, name, INITIAL_WRITER)


SCENARIO = Scenario("relay-deleted", "The relays of the app are deleted on the source.", apply, after="prepared", needs=("service",))
