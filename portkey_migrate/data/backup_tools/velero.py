"""The backups of Velero that have the files of a claim. A Backup alone can have only objects (facts/velero#data-of-a-claim)."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from itertools import chain
from typing import NamedTuple

from portkey_migrate.core.cluster.drained_pods import name_of
from portkey_migrate.core.groups import grouped
from portkey_migrate.core.model import value_at
from portkey_migrate.core.model.changes import ObjectKey
from portkey_migrate.data.backup_tools.coverage import BackupCommand, Coverage, Tool, time_at
from portkey_migrate.data.backup_tools.servers import in_url
from portkey_migrate.inspection.assignment.objects import CLAIM, ClusterObjects, Object, ObjectMeta
from portkey_migrate.systems.kube.clients import VELERO_CLI

_BACKUP = "Backup.velero.io"
_SCHEDULE = "Schedule.velero.io"
_LOCATION = "BackupStorageLocation.velero.io"
_UPLOADS = ("PodVolumeBackup.velero.io", "DataUpload.velero.io")


class _Run(NamedTuple):
    """One Backup, with its uploads by the uid of their claim."""

    backup: Object
    uploads: dict[str | None, list[Object]]

    @property
    def can_be_restored(self) -> bool:
        return value_at(self.backup, "status.phase") in ("Completed", "PartiallyFailed") and "deletionTimestamp" not in self.backup["metadata"]

    @property
    def has_failed(self) -> bool:
        return "Failed" in str(value_at(self.backup, "status.phase"))

    @property
    def title(self) -> str:
        return f"Velero's Backup {self.backup['metadata']['name']}"

    def is_for(self, namespace: str) -> bool:
        included, excluded = (value_at(self.backup, f"spec.{key}Namespaces") or () for key in ("included", "excluded"))
        return any(fnmatchcase(namespace, pattern) for pattern in included or ("*",)) and namespace not in excluded

    def is_of(self, schedule: Object) -> bool:
        return bool(ObjectMeta(self.backup).labels.get("velero.io/schedule-name") == ObjectMeta(schedule).name)

    def saved(self, uid: str) -> list[Object]:
        uploads = self.uploads.get(uid, ()) if self.can_be_restored else ()
        return [upload for upload in uploads if value_at(upload, "status.phase") == "Completed" and value_at(upload, "status.snapshotID")]

    def problem(self, uid: str) -> str:
        """Why it has not saved a claim; "" if it has."""
        if self.saved(uid):
            return ""
        status = self.backup.get("status") or {}
        messages = [value_at(upload, "status.message") for upload in self.uploads.get(uid, ())]
        reasons = filter(None, (*messages, status.get("failureReason"), *(status.get("validationErrors") or ())))
        reason = next(reasons, "it contains no files from the PVC")
        return f"{self.title} is {status.get('phase') or 'New'}: {reason}"


def _coverage(cluster: ClusterObjects) -> Iterator[Coverage]:
    runs = _runs(cluster)
    schedules = [schedule for schedule in cluster.list(_SCHEDULE) if not value_at(schedule, "spec.paused")]
    for claim in cluster.list(CLAIM) if runs else ():
        yield replace(_of_claim(claim, runs, schedules), servers=_servers(claim, runs, cluster))


def _servers(claim: Object, runs: Sequence[_Run], cluster: ClusterObjects) -> tuple[str, ...]:
    """The server of the last upload of each Schedule; none if these are in several locations."""
    newest = {ObjectMeta(run.backup).labels.get("velero.io/schedule-name"): saved[-1] for run in runs if (saved := run.saved(_uid(claim)))}
    keys = {ObjectKey(_LOCATION, ObjectMeta(upload).namespace, value_at(upload, "spec.backupStorageLocation")) for upload in newest.values()}
    return in_url(value_at(cluster.get(keys.pop()), "spec.config.s3Url")) if len(keys) == 1 else ()


def _uid(claim: Object) -> str:
    return str(claim["metadata"].get("uid", ""))


def _runs(cluster: ClusterObjects) -> list[_Run]:
    """The oldest first. A Backup that was read from the storage has begun before its object was created."""
    uploads = grouped((ObjectMeta(upload).labels.get("velero.io/backup-uid"), upload) for upload in chain(*map(cluster.list, _UPLOADS)))
    runs = []
    for backup in sorted(cluster.list(_BACKUP), key=_began):
        own = uploads.get(backup["metadata"].get("uid"), ())
        runs.append(_Run(backup, grouped((ObjectMeta(upload).labels.get("velero.io/pvc-uid"), upload) for upload in own)))
    return runs


def _began(backup: Object) -> str:
    return str(value_at(backup, "status.startTimestamp") or backup["metadata"].get("creationTimestamp", ""))


def _of_claim(claim: Object, runs: Sequence[_Run], schedules: Sequence[Object]) -> Coverage:
    uid = _uid(claim)
    tried = [run for run in runs if uid in run.uploads]
    if not tried and (failed := _failed_run(claim, runs)) is not None:
        return Coverage("Velero", name_of(claim), None, problem=failed.problem(uid), failing_job=failed.title)
    if not tried:
        return Coverage("Velero", name_of(claim), None, problem="Velero has uploaded none of these files")
    saved = chain.from_iterable(run.saved(uid) for run in tried)
    last = max(filter(None, (time_at(upload, "status.completionTimestamp") for upload in saved)), default=None)
    own = [schedule for schedule in schedules if _includes(schedule, uid, runs)]
    if not own:
        return Coverage("Velero", name_of(claim), last, problem=tried[-1].problem(uid) or "no Velero Schedule includes it now")
    scheduled = [run for run in runs if any(map(run.is_of, own))]
    metadata = own[0]["metadata"]
    return Coverage(
        "Velero",
        name_of(claim),
        last,
        schedules=tuple(str(value_at(schedule, "spec.schedule") or "") for schedule in own),
        since=time_at(tried[0].backup, "status.startTimestamp"),
        problem=scheduled[-1].problem(uid),
        command=BackupCommand(VELERO_CLI, metadata["namespace"], ["backup", "create", "--wait", f"--from-schedule={metadata['name']}"]),
        failing_job=scheduled[-1].title if scheduled[-1].has_failed else "",
    )


def _failed_run(claim: Object, runs: Sequence[_Run]) -> _Run | None:
    """The last Backup for the namespace of a claim, if it has failed."""
    last = next((run for run in reversed(runs) if run.is_for(ObjectMeta(claim).namespace)), None)
    return last if last is not None and last.has_failed else None


def _includes(schedule: Object, uid: str, runs: Sequence[_Run]) -> bool:
    """Whether the next run of a Schedule can save a claim. Its last one tells that better than its filters (facts/velero#schedules)."""
    for run in reversed(runs):
        has_failed_early = value_at(run.backup, "status.phase") != "Completed" and not run.uploads
        if run.is_of(schedule) and run.can_be_restored and not has_failed_early:
            has_failed = any(value_at(upload, "status.phase") != "Completed" for upload in run.uploads.get(uid, ()))
            return has_failed or bool(run.saved(uid))
    return False


VELERO = Tool((_BACKUP, _SCHEDULE, *_UPLOADS), _coverage)
