"""Downloads and renders a chart while K3s still runs: a repository that is gone, or a wrong value, would otherwise show in the downtime."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from portkey_migrate.apps.platform.installation import SYSTEM
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Task
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.model.tasks import OwnCommand, Words
from portkey_migrate.core.steps import Step
from portkey_migrate.systems import helm

CHART = "Chart"


@dataclass(frozen=True)
class DownloadChart(Step):
    """Downloads the chart of one command of the plan unless it is there, and renders it. A rollback leaves it in place."""

    kind: ClassVar[str] = "download-chart"
    verbs: ClassVar[tuple[str, ...]] = ()
    timeout: ClassVar[float] = 600.0
    task: str
    number: int  # of the command in the task's `run`, from 1
    command: Words

    @property
    def name(self) -> str:
        return f"chart:{self.task}" + (f"/{self.number}" if self.number > 1 else "")

    def ref(self, context: Context) -> Ref:
        return Ref(SYSTEM, CHART, "", self.task)

    def commands(self, change: Change | None = None) -> Sequence[OwnCommand]:
        """The operator confirms the installation itself, because it names the program, the repository and the files that are read."""
        return (OwnCommand(self.task, "run", tuple(self.command)),)

    def observe(self, ref: Ref, context: Context, *, attempted: bool) -> Observation:
        """The values may have changed since an earlier attempt, so the chart never counts as rendered."""
        context.get(ref)  # raises an error while a process of an earlier attempt is running
        return Observation({"rendered": False})

    def desired(self, observed: Observation, context: Context) -> Fields:
        return {"rendered": True}

    def sent_only(self, context: Context) -> Fields:
        return {"chart": self.command, "kubernetes": _kubernetes(context), "timeout": self.timeout}

    def rollback(self, change: Change, context: Context) -> tuple[Change, ...]:
        return ()

    def verify(self, change: Change, context: Context) -> CheckResult:
        (installation,) = helm.installations([self.command])
        return ok(f"{' '.join(filter(None, (installation.chart, installation.version)))} is downloaded and renders")


def downloads(task: Task) -> list[DownloadChart]:
    """One step for each command of the plan that installs a chart."""
    return [
        DownloadChart(name, number, command)
        for name, commands in task.runs
        for number, command in enumerate(commands, 1)
        if helm.installation(command) is not None
    ]


def _kubernetes(context: Context) -> str:
    """The version of Kubernetes in the plan; "": it names none, and Helm assumes its own."""
    return context.plan.target.facts.get("kubernetes", "") if context.plan is not None else ""
