"""The backups of Longhorn's volumes (facts/longhorn#backups, facts/longhorn#recurring-jobs). A snapshot is none: it stays in the replicas."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import count

from portkey_migrate.core.cluster.conditions import condition_of
from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import Ref, value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.data.backup_tools.coverage import BackupCommand, Coverage, Tool, time_at
from portkey_migrate.data.backup_tools.servers import in_secret, in_url
from portkey_migrate.inspection.assignment.objects import CLAIM, ClusterObjects, Object, ObjectMeta
from portkey_migrate.inspection.network.route_addresses import readable
from portkey_migrate.inspection.storage.longhorn import DRIVER
from portkey_migrate.systems.kube.clients import KUBECTL

_VOLUME = "Volume.longhorn.io"
_BACKUP = "Backup.longhorn.io"
_JOB = "RecurringJob.longhorn.io"
_TARGET = "BackupTarget.longhorn.io"
_JOB_LABELS = ("recurring-job.longhorn.io/", "recurring-job-group.longhorn.io/")
_FROM_CLAIM = "recurring-job.longhorn.io/source"
_DEFAULT_GROUP = "recurring-job-group.longhorn.io/default"


def job_labels(context: Context, claim: Object) -> dict[str, str]:
    """The labels with which the copy of a claim gets the RecurringJobs of its volume. The UI labels only the Volume."""
    own = _job_labels(claim)
    if own.get(_FROM_CLAIM) == "enabled":
        return own
    name = value_at(claim, "spec.volumeName")
    csi = value_at(context.get(Ref("source", "PersistentVolume", "", name)).object, "spec.csi") if name else None
    volumes = readable(context, "source", _VOLUME) if value_at(csi, "driver") == DRIVER else None
    of_volume = next((_job_labels(volume) for volume in volumes or () if ObjectMeta(volume).name == value_at(csi, "volumeHandle")), {})
    return {**of_volume, _FROM_CLAIM: "enabled"} if of_volume.keys() - {_DEFAULT_GROUP} else {}


def _job_labels(manifest: Object) -> dict[str, str]:
    return {name: value for name, value in ObjectMeta(manifest).labels.items() if name.startswith(_JOB_LABELS)}


def _coverage(cluster: ClusterObjects) -> Iterator[Coverage]:
    volumes = {ObjectMeta(volume).name: volume for volume in cluster.list(_VOLUME)}
    backups = grouped(
        (value_at(backup, "status.volumeName") or ObjectMeta(backup).labels.get("backup-volume"), backup) for backup in cluster.list(_BACKUP)
    )
    for claim in cluster.list(CLAIM):
        csi = value_at(cluster.get(ObjectKey("PersistentVolume", "", value_at(claim, "spec.volumeName"))), "spec.csi") or {}
        if csi.get("driver") == DRIVER and (volume := volumes.get(csi.get("volumeHandle", ""))):
            coverage = _of_volume(name_of(claim), volume, backups.get(csi["volumeHandle"], ()), cluster)
            yield replace(coverage, servers=_servers(volume, cluster))


def _target_of(volume: Object, cluster: ClusterObjects) -> Object | None:
    return cluster.get(ObjectKey(_TARGET, ObjectMeta(volume).namespace, value_at(volume, "spec.backupTargetName") or "default"))


def _servers(volume: Object, cluster: ClusterObjects) -> tuple[str, ...]:
    target = _target_of(volume, cluster)
    secret = value_at(target, "spec.credentialSecret") or ""
    return in_url(value_at(target, "spec.backupTargetURL")) or in_secret(cluster, ObjectMeta(volume).namespace, secret, "AWS_ENDPOINTS")


def _of_volume(claim: str, volume: Object, backups: Sequence[Object], cluster: ClusterObjects) -> Coverage:
    good = (backup for backup in backups if value_at(backup, "status.state") == "Completed" and "deletionTimestamp" not in backup["metadata"])
    last = max(filter(None, (time_at(backup, "status.snapshotCreatedAt") for backup in good)), default=None)
    jobs = [job for job in cluster.list(_JOB) if _backs_up(job, volume)]
    if not jobs:
        return Coverage("Longhorn", claim, last, problem="no RecurringJob backs it up" if last else "")
    if value_at(volume, "status.state") == "detached":
        return Coverage("Longhorn", claim, last, problem="its volume is detached, and by default Longhorn skips detached volumes")
    first = min(jobs, key=_created)
    problem = _problem(volume, backups, cluster)
    return Coverage(
        "Longhorn",
        claim,
        last,
        schedules=tuple(str(value_at(job, "spec.cron") or "") for job in jobs),
        since=time_at(max(first, volume, key=_created)),
        problem=problem,
        command=_run_now(first, cluster),
        failing_job=f"RecurringJob {ObjectMeta(first).name}" if problem else "",
    )


def _created(manifest: Object) -> str:
    return str(manifest["metadata"].get("creationTimestamp", ""))


def _backs_up(job: Object, volume: Object) -> bool:
    groups = (f"recurring-job-group.longhorn.io/{group}" for group in value_at(job, "spec.groups") or ())
    labels = [f"recurring-job.longhorn.io/{ObjectMeta(job).name}", *groups]
    return value_at(job, "spec.task") in ("backup", "backup-force-create") and "enabled" in map(ObjectMeta(volume).labels.get, labels)


def _problem(volume: Object, backups: Sequence[Object], cluster: ClusterObjects) -> str:
    if (unavailable := condition_of(_target_of(volume, cluster), "Unavailable")).get("status") == "True":
        return f"the backup target is unavailable: {unavailable.get('message')}"
    return str(value_at(max(backups, key=_created, default=None), "status.error") or "")


def _run_now(job: Object, cluster: ClusterObjects) -> BackupCommand:
    """The Job of an earlier attempt can still exist, so the new one gets a free name."""
    key = ObjectKey.of(job)
    names = (f"{key.name}-now-{number}" for number in count(1))
    name = next(name for name in names if ObjectKey("Job", key.namespace, name) not in cluster)
    return BackupCommand(KUBECTL, key.namespace, ["create", "job", name, f"--from=cronjob/{key.name}"])


LONGHORN = Tool((_VOLUME, _BACKUP, _JOB, _TARGET), _coverage)
