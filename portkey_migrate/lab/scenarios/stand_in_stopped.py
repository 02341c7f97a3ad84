"""Somebody has scaled the relays of the planned apps to 0 on the target, so the app could not call them from there."""

from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, app: str) -> None:
    for metadata in [replica_set["metadata"] for replica_set in world.store.list("target", "ReplicaSet")]:
        if metadata["name"].startswith("pm-relay-") and metadata["namespace"] != app:
            world.store.patch("target", "ReplicaSet", metadata["namespace"], metadata["name"], {"spec": {"replicas": 0}}, INITIAL_WRITER)


SCENARIO = Scenario("stand-in-stopped", "The relays of the other apps are stopped on the target.", apply, after="prepared", strategy="rolling")
