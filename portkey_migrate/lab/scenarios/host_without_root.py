"""ssh logs in to the machines of K3s as a user who is not root, and the settings do not ask for sudo."""

from portkey_migrate.lab.machines import machines_of
from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, _app: str) -> None:
    for machine in machines_of(world).machines.values():
        for disk in machine.disks.values():
            disk.content["uid"] = 1000


SCENARIO = Scenario("host-without-root", "Commands on the machines of K3s do not run as root.", apply, subject="node")
