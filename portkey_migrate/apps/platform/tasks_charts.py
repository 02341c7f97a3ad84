"""Task `download-charts`: downloads and renders each Helm chart that a task of the plan installs."""

from __future__ import annotations

from portkey_migrate.apps.platform.steps_chart import downloads
from portkey_migrate.core.items import Recipe
from portkey_migrate.core.model import Task
from portkey_migrate.core.recipes import Method


def forward(task: Task, inventory: None) -> Recipe:
    return {"done": [*downloads(task)]}


def back(task: Task, inventory: None) -> Recipe:
    return {"todo": []}


DOWNLOAD_CHARTS_TASK = Method(
    "download-charts",
    forward,
    back,
    rollback_seconds=0.0,
    outage_states=(),
    words={"moves": "downloads and renders the Helm charts of the plan", "back": "the charts stay in state/charts/", "data": "none"},
    kind="task",
)
