"""What the recipes do for the data disks of an app. If everything moves at once, a disk stays in its machine, and nobody carries it."""

from __future__ import annotations

from portkey_migrate.core.items import Check, Item, Question
from portkey_migrate.core.model import AppInventory
from portkey_migrate.core.model.hardware import LINK_TO_TOP, DataDisk
from portkey_migrate.data.disks.steps import LinkTopFolder, MountOnK3s, MountOnTalos, UnmountOnK3s, UnmountOnTalos


def check(inventory: AppInventory) -> list[Item]:
    """Before the app stops."""
    return [Check("data-disks-can-move")] if inventory.disks else []


def link_top_folders(inventory: AppInventory) -> list[Item]:
    return [*dict.fromkeys(LinkTopFolder(volume.disk) for volume in inventory.volumes if volume.disk and volume.path_on_disk == LINK_TO_TOP)]


def are_mounted(inventory: AppInventory) -> tuple[str, ...]:
    """The check before each attempt to start the app, on either cluster."""
    return ("data-disks-are-mounted",) if inventory.disks else ()


def to_talos(inventory: AppInventory) -> list[Item]:
    """The machine of K3s is asked again after the answer: if it has restarted with the disk, it has mounted it."""
    carried = [disk for disk in inventory.disks if disk.is_carried]
    have_left = [Check("data-disks-have-left-k3s")] if carried else []
    questions = (Question(_carry(disk, disk.target_node)) for disk in carried)
    mounts = map(MountOnTalos, inventory.disks)
    return [*map(UnmountOnK3s, carried), *have_left, *questions, *have_left, *mounts, *map(Check, are_mounted(inventory))]


def to_k3s(inventory: AppInventory) -> list[Item]:
    carried = [disk for disk in inventory.disks if disk.is_carried]
    questions = (Question(_carry(disk, disk.node), follows=UnmountOnK3s(disk).name) for disk in carried)
    return [*map(UnmountOnTalos, carried), *questions, *map(MountOnK3s, inventory.disks)]


def _carry(disk: DataDisk, node: str) -> str:
    return f"Connect {disk} (UUID {disk.uuid}) to {node}, unless it is there. Is it connected, and does {node} run?"
