"""Which backups of Longhorn and Velero count, and which stop a move."""

from dataclasses import replace
from datetime import datetime
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Volume
from portkey_migrate.data.backup_tools.check import backup_is_fresh
from portkey_migrate.planning.home import warnings
from tests.support.accepting import accepting
from tests.support.backups import (
    longhorn_backup,
    longhorn_job,
    longhorn_target,
    longhorn_volume,
    velero_backup,
    velero_location,
    velero_schedule,
    velero_upload,
    with_longhorn,
    with_velero,
)
from tests.support.copied_claims import context_of
from tests.support.homes import home_with_objects
from tests.support.manifests import claim, manifest, workload

OLD = "2026-12-05T03:00:00Z"
TODAY = "2026-12-10T03:00:00Z"
UNAVAILABLE = {"type": "Unavailable", "status": "True", "message": "backup target URL is empty"}
NO_TARGET = manifest("BackupTarget.longhorn.io/longhorn-system/default", status={"conditions": [UNAVAILABLE]})
PARTLY = velero_backup(TODAY, "next", phase="PartiallyFailed")


def backup_job(last_success, claim_name="data"):
    pods = {"containers": [{"name": "job", "image": "busybox"}], "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": claim_name}}]}
    status = {"lastScheduleTime": TODAY, "lastSuccessfulTime": last_success}
    return manifest("CronJob/notes/backup", {"schedule": "@daily", "jobTemplate": {"spec": {"template": {"spec": pods}}}}, status=status)


def checked(objects, *, lines=(), hidden=(), volumes=(), zone="UTC", volume_type="local", backups=(), on_talos=()):
    context = context_of(objects, on_talos)
    context.list("target", "StorageClass")[0]["metadata"]["annotations"]["defaultVolumeType"] = volume_type
    context.clock = SimpleNamespace(now=lambda: datetime.fromisoformat("2026-12-10T12:00:00Z"))
    context.plan = replace(accepting(context.plan, *lines), timezone=zone)
    context.inventory = replace(context.inventory, backups=backups, volumes=(*context.inventory.volumes, *volumes))
    context.systems["source"].kubectl = lambda: ("kubectl", "--context", "attic")
    context.systems["source"].hidden = set(hidden)
    return backup_is_fresh(context)


@pytest.mark.parametrize(
    ("objects", "verdict", "words"),
    [
        (with_longhorn(TODAY), "ok", "is 9h"),
        (with_longhorn(OLD), "block", "is 129h"),
        (with_longhorn(OLD, backupCreatedAt=TODAY), "block", "is 129h"),
        (with_longhorn("yesterday"), "block", "no backup of notes/data yet"),
        (with_longhorn(TODAY, volumeName="other"), "block", "no backup of notes/data yet"),
        (with_longhorn(TODAY, state="Error", error="no space left"), "block", "no space left"),
        ([*with_longhorn(OLD), longhorn_backup(TODAY, "next", state="InProgress")], "block", "is 129h"),
        ([*with_longhorn(OLD), NO_TARGET], "block", "backup target URL is empty"),
        ([*with_longhorn(OLD), NO_TARGET], "block", "and RecurringJob nightly fails"),
        ([*claim("notes", "data"), velero_backup(TODAY, phase="Failed", failureReason="denied")], "warn", "Backup last is Failed: denied"),
        ([*claim("notes", "data"), backup_job(OLD)], "warn", "the last run of CronJob notes/backup has failed"),
        ([*with_longhorn(OLD), longhorn_job(cron="0 3 * * 6")], "ok", "limit 336h"),
        ([*with_longhorn(OLD), longhorn_job("weekly", cron="0 3 * * 6")], "block", "limit 48h"),
        ([*with_longhorn(OLD), longhorn_job(task="snapshot")], "warn", "no RecurringJob"),
        ([*with_longhorn(OLD), longhorn_volume(label="recurring-job.longhorn.io/nightly")], "block", "is 129h"),
        ([*with_longhorn(OLD), longhorn_volume(label="recurring-job-group.longhorn.io/none")], "warn", "no RecurringJob"),
        ([*with_longhorn(OLD), longhorn_volume("detached")], "warn", "detached"),
        (with_velero(TODAY), "ok", "is 9h"),
        (with_velero(TODAY, kind="DataUpload"), "ok", "is 9h"),
        (with_velero(OLD), "block", "is 129h"),
        (with_velero(TODAY, uid="earlier-claim"), "warn", "Velero has uploaded none of these files"),
        (with_velero(TODAY, backup="deleted"), "warn", "Velero has uploaded none of these files"),
        (with_velero(TODAY, snapshotID="", message="volume was empty"), "warn", "volume was empty"),
        (with_velero(TODAY, phase="Failed"), "warn", "no backup of notes/data yet"),
        ([*with_velero(OLD), PARTLY], "block", "next is PartiallyFailed"),
        ([*with_velero(OLD), PARTLY, velero_upload(TODAY, "next", uid="other")], "warn", "no Velero Schedule"),
        ([*with_velero(OLD), PARTLY, velero_upload(TODAY, "next")], "ok", "is 9h"),
        ([*with_velero(OLD), PARTLY, velero_upload(TODAY, "next", phase="Failed", message="timed out")], "block", "timed out"),
        ([*with_velero(OLD), velero_backup(TODAY, "next", phase="Failed", failureReason="denied"), velero_upload(TODAY, "next")], "block", "denied"),
        ([*with_velero(OLD), velero_backup(TODAY, "next")], "warn", "no Velero Schedule includes it now"),
        ([*with_velero(OLD), velero_schedule(paused=True)], "warn", "no Velero Schedule includes it now"),
        ([*with_velero(TODAY), *with_longhorn(OLD)[1:]], "ok", "Velero's last"),
    ],
)
def test_only_a_backup_with_the_data_counts_and_only_a_missed_schedule_blocks(objects, verdict, words):
    result = checked(objects)
    assert result.verdict == verdict
    assert words in result.message


@pytest.mark.parametrize("tool", [with_longhorn, with_velero])
def test_overdue_backup_is_accepted_by_the_printed_line(tool):
    assert checked(tool(OLD), lines=[checked(tool(OLD)).fixes[-1].to_copy]).verdict == "warn"


def test_backups_that_cannot_be_listed_are_unknown():
    assert checked(with_velero(TODAY), hidden=["Backup.velero.io"]).verdict == "unknown"


def test_schedule_can_mean_the_time_of_the_home():
    objects = [*with_longhorn("2026-12-10T09:00:00Z"), longhorn_job(cron="0 9-17 * * *")]
    assert [checked(objects, zone=zone).verdict for zone in ("UTC", "Asia/Singapore")] == ["block", "ok"]


def test_backup_of_one_volume_does_not_hide_a_folder_without_one():
    folder = Volume("notes", "scans", "", "", "", way="copy", folder="/srv/scans")
    share = Volume("notes", "films", "", "", "", way="remount", share="nas:/films")
    assert checked(with_longhorn(TODAY), volumes=[folder, share]).message.endswith("was found for /srv/scans")


def test_class_on_talos_whose_volumes_velero_skips_blocks():
    result = checked(with_velero(TODAY), volume_type="hostPath")
    assert result.verdict == "block"
    assert "--overwrite defaultVolumeType=local" in result.fix


def test_command_of_velero_names_the_cluster():
    assert "velero --kubecontext attic -n velero \\\n  backup create --wait --from-schedule=nightly" in checked(with_velero(OLD)).fix


@pytest.mark.parametrize(("objects", "is_named"), [(with_longhorn(OLD), False), (with_velero(OLD), False), (with_velero(OLD, uid="other"), True)])
def test_init_names_only_data_without_a_backup(objects, is_named):
    home = home_with_objects([*objects, workload("Deployment/notes/notes", claims=["data"])])
    assert any("No backup was found" in sentence for sentence in warnings(home)) == is_named


@pytest.mark.parametrize("job", [backup_job(TODAY), backup_job(OLD, "other")], ids=["succeeds", "of another claim"])
def test_cron_job_is_named_only_if_it_fails_for_the_claim(job):
    assert checked([*claim("notes", "data"), job]).message == "no backup by VolSync, Longhorn or Velero was found"


def test_init_names_the_job_that_fails():
    home = home_with_objects([*claim("notes", "data"), workload("Deployment/notes/notes", claims=["data"]), backup_job(OLD)])
    assert "No backup was found for the data of notes. CronJob notes/backup fails." in next(warnings(home))


def test_init_does_not_count_a_share_beside_a_saved_volume():
    share = claim("notes", "films", nfs={"server": "nas", "path": "/films"})
    home = home_with_objects([*with_longhorn(TODAY), *share, workload("Deployment/notes/notes", claims=["data", "films"])])
    assert [claim.mount.way for claim in home.apps[0].claims if not claim.backed_up] == ["remount"]
    assert not any("No backup was found" in sentence for sentence in warnings(home))


ATTIC = manifest("Node//attic", status={"addresses": [{"type": "InternalIP", "address": "192.0.2.1"}]})
MINIO = manifest("Service/store/minio", {"selector": {"app": "minio"}})
VOLSYNC = manifest("ReplicationSource/notes/notes", {"sourcePVC": "data", "restic": {"repository": "keys"}}, status={"lastSyncTime": TODAY})


def secret_with_minio(namespace, key):
    return manifest(f"Secret/{namespace}/keys") | {"mentions": {key: "minio.store.svc"}}


@pytest.mark.parametrize(
    ("objects", "is_on_k3s"),
    [
        ([*with_longhorn(TODAY), longhorn_target("nfs://192.0.2.1:/saved")], True),
        ([*with_longhorn(TODAY), longhorn_target("cifs://attic.lan/saved")], True),
        ([*with_longhorn(TODAY), longhorn_target("nfs://192.0.2.10:/saved")], False),
        ([*with_longhorn(TODAY), longhorn_target("s3://attic@attic/")], False),
        ([*with_longhorn(TODAY), longhorn_target("s3://a@b/", credentialSecret="keys"), secret_with_minio("longhorn-system", "AWS_ENDPOINTS")], True),
        ([*with_velero(TODAY), velero_location("http://minio.store.svc:9000")], True),
        ([*with_velero(TODAY), velero_location("https://s3.example.com")], False),
        ([VOLSYNC, secret_with_minio("notes", "RESTIC_REPOSITORY")], True),
        ([VOLSYNC, secret_with_minio("notes", "HTTPS_PROXY")], False),
    ],
)
def test_backup_that_k3s_stores_gets_a_warning(objects, is_on_k3s):
    result = checked([ATTIC, MINIO, *objects], backups=("notes/notes",) if VOLSYNC in objects else ())
    assert (result.verdict, "stored on the K3s node attic" in result.message) == ("warn" if is_on_k3s else "ok", is_on_k3s)


def test_server_that_can_have_moved_to_talos_gets_no_warning():
    objects = [ATTIC, MINIO, *with_velero(TODAY), velero_location("http://minio.store.svc:9000")]
    assert checked(objects, on_talos=[manifest("Node//cellar"), MINIO]).verdict == "ok"
