"""What Longhorn and Velero write about the backups of the claim notes/data (facts/longhorn#backups, facts/velero#data-of-a-claim)."""

from tests.support.manifests import claim, manifest

NIGHTLY = "0 3 * * *"
VOLUME = {"driver": "driver.longhorn.io", "volumeHandle": "restored"}


def stored(found):
    found["metadata"] |= {"uid": found["metadata"]["name"], "creationTimestamp": "2026-01-01T00:00:00Z"}
    return found


def longhorn_backup(time, name="last", **status):
    status = {"state": "Completed", "volumeName": "restored", "snapshotCreatedAt": time, **status}
    return stored(manifest(f"Backup.longhorn.io/longhorn-system/{name}", {"snapshotName": name}, status=status))


def longhorn_job(name="nightly", **spec):
    return stored(manifest(f"RecurringJob.longhorn.io/longhorn-system/{name}", {"task": "backup", "cron": NIGHTLY, "groups": ["default"], **spec}))


def longhorn_volume(state="attached", label="recurring-job-group.longhorn.io/default"):
    return stored(manifest("Volume.longhorn.io/longhorn-system/restored", {"size": "1024"}, labels={label: "enabled"}, status={"state": state}))


def with_longhorn(time, **status):
    return [*claim("notes", "data", csi=VOLUME), longhorn_volume(), longhorn_job(), longhorn_backup(time, **status)]


def velero_schedule(**spec):
    return manifest("Schedule.velero.io/velero/nightly", {"schedule": NIGHTLY, "template": {}, **spec})


def velero_backup(time, name="last", **status):
    status = {"phase": "Completed", "startTimestamp": time, **status}
    return stored(manifest(f"Backup.velero.io/velero/{name}", {"ttl": "720h"}, labels={"velero.io/schedule-name": "nightly"}, status=status))


def velero_upload(time, backup="last", uid="data", kind="PodVolumeBackup", **status):
    of_pod = {"node": "attic", "pod": {"kind": "Pod", "namespace": "notes", "name": "notes-1"}, "volume": "data", "repoIdentifier": ""}
    of_snapshot = {"sourceNamespace": "notes", "sourcePVC": "data", "snapshotType": "CSI", "operationTimeout": "10m"}
    spec = {"backupStorageLocation": "default", **(of_snapshot if kind == "DataUpload" else of_pod)}
    status = {"phase": "Completed", "snapshotID": "5f1c", "completionTimestamp": time, **status}
    return manifest(f"{kind}.velero.io/velero/{backup}-1", spec, labels={"velero.io/backup-uid": backup, "velero.io/pvc-uid": uid}, status=status)


def with_velero(time, **upload):
    return [*map(stored, claim("notes", "data")), velero_schedule(), velero_backup(time), velero_upload(time, **upload)]


def longhorn_target(url, **spec):
    return manifest("BackupTarget.longhorn.io/longhorn-system/default", {"backupTargetURL": url, **spec})


def velero_location(url):
    return manifest("BackupStorageLocation.velero.io/velero/default", {"config": {"s3Url": url}})
