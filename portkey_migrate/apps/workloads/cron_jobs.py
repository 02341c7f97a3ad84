"""Tells a CronJob which runs the other cluster has made. It would catch up on the last of them (facts/kubernetes#suspended-cronjobs)."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.workloads import LAST_RUN, owner_of
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.model import Change, Fields, Observation, Ref, Side, value_at
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.steps import OnRollback, Step
from portkey_migrate.inspection.assignment.objects import ObjectMeta

_SCHEDULED_FOR = "batch.kubernetes.io/cronjob-scheduled-timestamp"


class CarryLastRun(Step):
    """Gives a suspended CronJob the time of the last run on the other cluster, where it is suspended too."""

    kind = "last-run"
    name_format = "{kind}:{side}/{namespace}/{member}"
    #: The run has happened, whichever cluster keeps the app.
    on_rollback = OnRollback.NOTHING
    verbs = ("get", "patch-status")
    side: Side
    namespace: str
    member: str
    start_on_target: str  # the name of the step that lets it run on Talos
    other_has_ended: bool = False  # the other cluster cannot be asked

    def ref(self, context: Context) -> Ref:
        return Ref(self.side, "CronJob", self.namespace, self.member)

    @property
    def _other_side(self) -> Side:
        return "source" if self.side == "target" else "target"

    def possible_calls(self, context: Context) -> Sequence[tuple[str, Ref]]:
        return [*super().possible_calls(context), ("list", Ref(self._other_side, "Job", self.namespace, ""))]

    def rolls_back(self, recorded_changes: Mapping[str, Change]) -> bool:
        return self.start_on_target in recorded_changes

    def desired(self, observed: Observation, context: Context) -> Fields | None:
        if observed.object is None:
            return None
        if not value_at(observed.object, "spec.suspend"):
            return {}  # it runs here already, so its controller writes the time
        last_run = self._last_run_elsewhere(context)
        is_news = last_run > str(value_at(observed.object, LAST_RUN) or "")
        return {LAST_RUN: last_run} if is_news else {}

    def verify(self, change: Change, context: Context) -> CheckResult:
        if change.after:
            return ok(f"the last run was at {change.after[LAST_RUN]}")
        return ok("no run has to be skipped")

    def _last_run_elsewhere(self, context: Context) -> str:
        """If the other cluster cannot say, it may have made every run until now."""
        if not self.other_has_ended and self._other_side in context.systems:
            try:
                cron_job = context.get(Ref(self._other_side, "CronJob", self.namespace, self.member)).object
                of_jobs = self._runs_with_a_job(context)
            except Unreachable as error:
                if error.is_outage or not context.rolling_back:
                    raise
            else:
                if cron_job is not None:
                    return max([str(value_at(cron_job, LAST_RUN) or ""), *of_jobs])
        return _as_in_a_status(context.now())

    def _runs_with_a_job(self, context: Context) -> list[str]:
        """The status lacks a run if the CronJob was changed, for example suspended, just as its controller created the Job."""
        jobs = context.list(self._other_side, "Job", self.namespace)
        times = (ObjectMeta(job).annotations.get(_SCHEDULED_FOR) for job in jobs if owner_of(job) == ("CronJob", self.member))
        return [_as_in_a_status(datetime.fromisoformat(time)) for time in times if time]


def _as_in_a_status(time: datetime) -> str:
    return time.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
