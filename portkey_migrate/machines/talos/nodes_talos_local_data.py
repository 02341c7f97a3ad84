"""Finds the data that the new cluster keeps on the disk of one of its machines."""

from __future__ import annotations

from portkey_migrate.apps.nodes.machine_data import HOST_PATHS, MachineData
from portkey_migrate.core.cluster.context import Context

#: Talos writes the certificates and settings of its control plane there, in memory (facts/talos#folders-on-the-disk).
_OF_TALOS = "/system/"


def data_on(context: Context, machine: str) -> list[str]:
    """What the objects of the new cluster say, in words for the operator. Raises `Unreachable` if they cannot be read.

    A folder that Pods mount directly counts on every machine, because they can have run there earlier.
    """
    found = MachineData(context, side="target", also=machine).on_machines()
    here = (data for data in found if (not data.name.startswith(_OF_TALOS) if data.key == HOST_PATHS else machine in data.machines))
    return sorted({data.what for data in here})
