"""Tasks that copy Secrets of the platform from K3s to Talos and compare those that exist on both."""

from __future__ import annotations

from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.apps.platform import seed
from portkey_migrate.core.items import Recipe
from portkey_migrate.core.model import Task
from portkey_migrate.core.model.tasks import CopiedObjects
from portkey_migrate.core.recipes import Method


def forward(task: Task, copies: CopiedObjects | None) -> Recipe:
    if not isinstance(copies, CopiedObjects):  # to read the recipe without asking a cluster
        copies = CopiedObjects(("Secret/a/b", "ConfigMap/a/b"))
    namespaces = sorted({one.split("/")[1] for one in copies.objects})
    return {"done": [*map(MakeNamespace, namespaces), *seed.seed(copies)]}


def back(task: Task, copies: CopiedObjects | None) -> Recipe:
    """The copies stay: the components that use them would generate new passwords and request new certificates."""
    return {"todo": []}


_WORDS = {
    "moves": "copies Secrets to Talos",
    "back": "the copies stay",
    "stays": "the copies stay on Talos, because its components use them, until its last machine is rolled back",
}
SEED_TASKS = tuple(Method(name, forward, back, 0.0, (), _WORDS, kind="task") for name in seed.METHODS)
