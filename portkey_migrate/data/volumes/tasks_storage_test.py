"""Tasks that test the storage of Talos. Everything is removed afterwards.

`storage-carries-a-write` writes to a new volume, restores a snapshot of it, and reads it. `storage-keeps-a-write` needs no snapshots: it writes to a
new volume of each storage, and reads it from a second Pod.
"""

from __future__ import annotations

from collections.abc import Sequence

from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.core.items import Item, Recipe, undo
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.tasks import CopiedObjects
from portkey_migrate.core.recipes import Method
from portkey_migrate.data.volumes.storage_test import KEEPS_A_WRITE, NAMESPACE, DeleteVolumeWithClaim, MakeTestObject, RemoveTestObject, object_names


def forward(task: Task, inventory: CopiedObjects | None) -> Recipe:
    tests = [item for storage_class in _classes(inventory) for item in _test(storage_class)]
    return {"done": [MakeNamespace(NAMESPACE), *tests, RemoveTestObject()]}


def back(task: Task, inventory: CopiedObjects | None) -> Recipe:
    classes = _classes(inventory)
    objects = [MakeTestObject(name, storage_class) for storage_class in classes for name in object_names(storage_class)]
    policies = [policy for storage_class in classes for policy in _policies(storage_class)]
    return {"todo": [*policies, *undo([MakeNamespace(NAMESPACE), *objects])]}


def _classes(inventory: CopiedObjects | None) -> Sequence[str]:
    """The names of the StorageClasses. "": the default one, with a snapshot."""
    return [name.rpartition("/")[2] for name in inventory.objects] if inventory else [""]


def _test(storage_class: str) -> list[Item]:
    names = object_names(storage_class)
    written, writer, *others = (MakeTestObject(name, storage_class) for name in names)
    first, *later = _policies(storage_class)  # a claim may get its volume only when its Pod starts
    return [written, writer, first, *others, *later, *(RemoveTestObject(name, storage_class) for name in reversed(names))]


def _policies(storage_class: str) -> list[DeleteVolumeWithClaim]:
    return [DeleteVolumeWithClaim(name) for name in object_names(storage_class) if name.startswith(("written", "restored"))]


STORAGE_TEST_TASKS = tuple(
    Method(
        name,
        forward,
        back,
        rollback_seconds=0.0,
        outage_states=(),
        words={"moves": moves, "back": "removes what the test has created"},
        kind="task",
    )
    for name, moves in (
        ("storage-carries-a-write", "writes to a new volume, restores a snapshot of it, and reads it"),
        (KEEPS_A_WRITE, "writes to a new volume of each storage, and reads it from another Pod"),
    )
)
