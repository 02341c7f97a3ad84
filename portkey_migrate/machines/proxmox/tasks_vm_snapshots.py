"""Task `vm-snapshots`: takes a snapshot of every VM of the plan before the first app moves. The nodes' own disks can be restored from them.

The snapshots do not contain the apps' data, which is in Ceph and on NFS. They expire: when the task is done again, it takes new snapshots and
deletes the old ones.
"""

from __future__ import annotations

from portkey_migrate.core.items import Item, Recipe, undo
from portkey_migrate.core.model import Task
from portkey_migrate.core.recipes import Method
from portkey_migrate.machines.proxmox.snapshots import DropOldSnapshot, VmSnapshot


def forward(task: Task, inventory: None) -> Recipe:
    new: list[Item] = [VmSnapshot(vm) for vm in task.vms]
    return {"done": [*new, *(DropOldSnapshot(vm) for vm in task.vms)]}


def back(task: Task, inventory: None) -> Recipe:
    """`todo` deletes all snapshots by `migrate`. `done` undoes a repetition that failed, and deletes only its snapshots."""
    undos = undo(VmSnapshot(vm) for vm in task.vms)
    return {"todo": undos, "done": undos}


VM_SNAPSHOTS_TASK = Method(
    "vm-snapshots",
    forward,
    back,
    rollback_seconds=0.0,
    outage_states=(),
    words={
        "moves": "takes a snapshot of every VM while it runs",
        "back": "deletes the snapshots; the VMs do not change",
        "data": "the nodes' own disks, without the apps' data",
    },
    kind="task",
    expiry_checks=("vm-snapshot-exists", "vm-snapshot-is-fresh"),
)
