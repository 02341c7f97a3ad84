"""The owner's own CronJobs for backups. Nothing shows what they save, so they count only to explain a missing backup."""

import re
from collections.abc import Iterator

from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.cluster.programs import programs_of
from portkey_migrate.core.cluster.workloads import pod_spec
from portkey_migrate.core.model import value_at
from portkey_migrate.data.backup_tools.coverage import Coverage, Tool
from portkey_migrate.inspection.assignment.objects import CLAIM, ClusterObjects, Object

_FOR_BACKUPS = re.compile("backup|dump|restic|borg|kopia")
_COMMON_WORDS = frozenset({"backup", "backups", "config", "data", "db", "pvc"})


def _coverage(cluster: ClusterObjects) -> Iterator[Coverage]:
    for job in cluster.list("CronJob"):
        if _has_failed(job) and _makes_backups(job):
            failing = f"CronJob {name_of(job)}"
            for claim in cluster.list(CLAIM):
                if _is_for(job, claim):
                    yield Coverage("CronJob", name_of(claim), None, problem=f"the last run of {failing} has failed", failing_job=failing)


def _has_failed(job: Object) -> bool:
    """Its Jobs can be deleted already, but the CronJob keeps both times."""
    status = job.get("status") or {}
    return not status.get("active") and str(status.get("lastScheduleTime") or "") > str(status.get("lastSuccessfulTime") or "")


def _makes_backups(job: Object) -> bool:
    images = (program.short_image for program in programs_of(pod_spec("CronJob", job)))
    return any(map(_FOR_BACKUPS.search, (job["metadata"]["name"], *images)))


def _is_for(job: Object, claim: Object) -> bool:
    """The dump of a database does not mount its claim, but is usually named after the same app."""
    if job["metadata"].get("namespace") != claim["metadata"].get("namespace"):
        return False
    name = claim["metadata"]["name"]
    mounted = (value_at(volume, "persistentVolumeClaim.claimName") for volume in pod_spec("CronJob", job).get("volumes") or ())
    return name in mounted or bool({*name.split("-")} & {*job["metadata"]["name"].split("-")} - _COMMON_WORDS)


CRON_JOBS = Tool((), _coverage)
