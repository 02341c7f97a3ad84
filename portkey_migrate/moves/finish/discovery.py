"""Finds everything that `migrate finish` changes: in both clusters, in Ceph, in Proxmox and on the machines of Talos."""

from __future__ import annotations

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Ref, Task, value_at
from portkey_migrate.core.model.talos_settings import taken_over_address
from portkey_migrate.machines.proxmox.devices import DeleteK3sEfiDisk
from portkey_migrate.machines.proxmox.steps import DeleteK3sDisk
from portkey_migrate.machines.talos.discovery import running_control_planes
from portkey_migrate.moves.finish.discovery_temporary import kept_files, restore_points, temporary_objects, vm_snapshots
from portkey_migrate.systems.talos.talos_virtual_address import VIRTUAL_ADDRESS


def changes_at_the_end(task: Task, context: Context) -> list[Ref]:
    """In their order. K3s is first, so that it is not needed afterwards. Proxmox deletes no disk while a snapshot uses it."""
    address = taken_over_address(context.plan)
    return [
        *(temporary_objects(context, "source") if "source" in context.sides else ()),
        *temporary_objects(context, "target"),
        *(ref for ref in kept_files(context) if can_be_discarded(ref, context)),
        *restore_points(context),
        *vm_snapshots(context),
        *_k3s_disks(task, context),
        *(Ref("talos", VIRTUAL_ADDRESS, machine, address) for machine in (running_control_planes(context) if address else ())),
    ]


def can_be_discarded(folder: Ref, context: Context) -> bool:
    """Whether a Pod can mount the volume of Talos with this folder beside its app. The folders on K3s end with their volumes."""
    if folder.system != "target":
        return False
    claim = context.get(Ref("target", "PersistentVolumeClaim", folder.namespace, folder.name.partition("/")[0])).object
    return claim is not None and "ReadWriteOncePod" not in (value_at(claim, "spec.accessModes") or ())


def _k3s_disks(task: Task, context: Context) -> list[Ref]:
    """Each as the kind of its step, its node and its volume."""
    steps = [delete(node) for node in task.nodes if context.reached(f"node/{node}", "joined") for delete in (DeleteK3sDisk, DeleteK3sEfiDisk)]
    disks = [(step, step.ref(context)) for step in steps]
    return [Ref("proxmox", step.kind, step.node, ref.name) for step, ref in disks if ref.name != "none" and context.exists(ref)]
