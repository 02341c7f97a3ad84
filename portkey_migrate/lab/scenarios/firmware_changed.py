"""Somebody has changed the VM from BIOS to UEFI while it runs. K3s' disk would not start after a shutdown."""

from portkey_migrate.lab.scenarios import Scenario
from portkey_migrate.lab.scenarios.machines import vm_of
from portkey_migrate.lab.world import Simulation


def apply(world: Simulation, node: str) -> None:
    vm_of(world, node).pending["bios"] = "ovmf"


SCENARIO = Scenario("firmware-changed", "The VM gets another firmware at its next start.", apply, subject="node")
