"""Task `free-k3s-disks`: destroys the disks of the converted machines. Afterwards nothing can return to K3s.

So it also removes the objects on Talos that only a rollback needs.
"""

from __future__ import annotations

from portkey_migrate.apps.objects.temporary import RemoveTemporary
from portkey_migrate.core.items import Check, Confirm, Recipe
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.tasks import FREE_K3S_DISKS, CopiedObjects
from portkey_migrate.core.recipes import Method
from portkey_migrate.machines.proxmox.devices import DeleteK3sEfiDisk
from portkey_migrate.machines.proxmox.snapshots import DropOldSnapshot
from portkey_migrate.machines.proxmox.steps import DeleteK3sDisk


def forward(task: Task, temporary: CopiedObjects | None) -> Recipe:
    """Proxmox does not delete a disk while a snapshot of its VM uses it. `migrate` keeps at most two snapshots of each VM."""
    return {
        "done": [
            Check("everything-has-moved"),
            Check("no-name-ends-with-k3s"),
            Check("only-own-snapshots-hold-k3s-disks"),
            Confirm("The disks of K3s are destroyed. After that, no machine and no app can be rolled back to K3s.", typed=True),
            *(DropOldSnapshot(vm) for vm in task.vms for _ in range(2)),
            *(delete(node) for node in task.nodes for delete in (DeleteK3sDisk, DeleteK3sEfiDisk)),
            *(RemoveTemporary(*text.split("/", 2)) for text in (temporary.objects if temporary is not None else ())),
        ]
    }


def back(task: Task, temporary: CopiedObjects | None) -> Recipe:
    """A destroyed disk cannot be restored."""
    return {"todo": []}


FREE_DISKS_TASK = Method(
    FREE_K3S_DISKS,
    forward,
    back,
    rollback_seconds=0.0,
    outage_states=(),
    words={"moves": "destroys the disks with K3s", "back": "not possible", "data": "the K3s disks"},
    kind="task",
)
