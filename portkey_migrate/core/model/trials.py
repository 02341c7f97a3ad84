"""What the journal has of trials: a task for each app, and the result of one of its steps."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from portkey_migrate.core.model.changes import Side
from portkey_migrate.core.model.results import Details
from portkey_migrate.core.model.tasks import ALL_AT_ONCE
from portkey_migrate.core.sizes import GIB
from portkey_migrate.core.text import duration

TRIAL = "trial"  # the method of the task
TASK_PREFIX = "task/migrate-try-"
JUDGING_STEP = "judge-trial"  # its result has a `TrialResult`
PASSED, FAILED, INCONCLUSIVE = "passed", "failed", "inconclusive"
NOT_TRIED = "not-tried"  # in JSON, in place of an outcome
#: The values of `App.trial`.
RUN = "run"
SKIP = "skip"
COPY_LIMIT = 5 * GIB  # a volume with more data starts empty


def side_of_trials(strategy: str) -> Side:
    """If everything moves at once, Talos exists only after K3s has stopped."""
    return "source" if strategy == ALL_AT_ONCE else "target"


def trial_task(app_id: str) -> str:
    return TASK_PREFIX + app_id.partition("/")[2]


def tried_app(task_id: str) -> str:
    return f"app/{task_id.removeprefix(TASK_PREFIX)}"


@dataclass(frozen=True)
class TrialResult(Details):
    outcome: str
    start_seconds: float | None  # until the app was ready and answered; None: it did not come so far
    findings: Sequence[str]  # sentences, without their full stops
    lacked_mounts: bool = False  # a volume was empty, or a share, a device or a workload was missing

    @property
    def sentences(self) -> list[str]:
        return [f"{finding.rstrip('.')}." for finding in self.findings]

    @property
    def summary(self) -> str:
        """The rest of a sentence about the trial: `passed, with a start in 4s`."""
        outcome = f"was {INCONCLUSIVE}" if self.outcome == INCONCLUSIVE else self.outcome
        return outcome if self.start_seconds is None else f"{outcome}, with a start in {duration(math.ceil(self.start_seconds))}"
