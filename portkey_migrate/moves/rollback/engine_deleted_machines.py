"""Finds the data that is lost if a rollback deletes the VM of a new node. Proxmox keeps no disk without its VM, so the operator has to agree."""

from __future__ import annotations

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.machines.talos.checks_talos_disk import talos_disk_has_no_data


def data_lost_with_vm(context: Context) -> str:
    """A clause that names the data and says how to save it; "" if the rollback of this subject deletes no VM, or one without data."""
    node = context.node
    if node is None or node.new is None:
        return ""
    result = talos_disk_has_no_data(context.refresh())
    return "" if result.verdict == "ok" else f"{result.message}. To keep that, clone VM {node.vm} or back it up first"
