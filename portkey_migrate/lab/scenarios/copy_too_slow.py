"""The disks are so slow that the last pass of a copy would take longer than the plan allows."""

from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.storage.folders import folders
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, _app: str) -> None:
    folders(world).scan_seconds = 1800.0


SCENARIO = Scenario("copy-too-slow", "Each pass of a copy takes half an hour.", apply, after="prepared", methods=("copy",), strategy="rolling")
