"""Task `names-lead-to-talos`: the operator changes DNS, and changes it back in a rollback."""

from __future__ import annotations

from portkey_migrate.model import Task
from portkey_migrate.recipes import Method
from portkey_migrate.steps.items import Question, Recipe


def forward(task: Task, inventory: None) -> Recipe:
    return {"done": [Question("Do all host names lead to the ingress on Talos?")]}


def back(task: Task, inventory: None) -> Recipe:
    return {"todo": [Question("Do all host names lead to the ingress on K3s again?")]}


METHOD = Method(
    "names-lead-to-talos", forward, back, 0.0, (),
    {"moves": "asks whether DNS leads to Talos", "back": "asks whether DNS leads to K3s again", "data": "none"}, kind="task", connects=False,
)  # fmt: skip
