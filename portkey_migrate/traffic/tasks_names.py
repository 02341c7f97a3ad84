"""Task `names-lead-to-talos`: the operator changes the DNS records that `migrate` names, and changes them back in a rollback."""

from __future__ import annotations

from portkey_migrate.core.items import Check, Question, Recipe
from portkey_migrate.core.model import Task
from portkey_migrate.core.recipes import Method


def forward(task: Task, inventory: None) -> Recipe:
    question = Question("Do all host names lead to the ingress on Talos now, directly or through a tunnel or proxy?")
    return {"done": [Check("names-lead-to-talos"), question, Check("no-name-ends-with-k3s")]}


def back(task: Task, inventory: None) -> Recipe:
    return {"todo": [Question("Do all host names lead to the ingress on K3s again?")]}


NAMES_TASK = Method(
    "names-lead-to-talos", forward, back, 0.0, (),
    {"moves": "names the DNS records to change, asks, and looks them up", "back": "asks whether DNS leads to K3s again", "data": "none"},
    kind="task",
)  # fmt: skip
