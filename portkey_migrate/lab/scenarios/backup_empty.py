"""The last scheduled backup found an empty directory and was reported as Successful (facts/volsync#success-without-data)."""

from portkey_migrate.lab.controllers.volsync import EMPTY_BACKUP_LOG
from portkey_migrate.lab.objects.store import timestamp
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds.builder import INITIAL_WRITER


def apply(world: Simulation, app: str) -> None:
    for source in world.store.list("source", "ReplicationSource", app):
        status = {"lastSyncTime": timestamp(world.now), "latestMoverStatus": {"result": "Successful", "logs": EMPTY_BACKUP_LOG}}
        world.store.patch("source", "ReplicationSource", app, source["metadata"]["name"], {"status": status}, INITIAL_WRITER)


SCENARIO = Scenario(
    "backup-empty-but-successful", "The last backup was empty but reported as Successful.", apply, after="prepared", needs=("backup",)
)
