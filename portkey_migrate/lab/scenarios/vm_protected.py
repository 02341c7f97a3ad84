"""The VM has the option `protection`, with which Proxmox refuses to detach a disk."""

from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.scenarios.machines import vm_of
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, node: str) -> None:
    vm_of(world, node).config["protection"] = "1"


SCENARIO = Scenario("vm-protected", "The VM is protected against the removal of its disks.", apply, subject="node")
