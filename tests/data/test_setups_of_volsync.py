"""The usual setups of VolSync move, or a check names the remedy."""

from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from portkey_migrate.apps.objects.namespace import MakeNamespace
from portkey_migrate.apps.volsync import CopyBackupRepository
from portkey_migrate.data.discovery import _backups
from portkey_migrate.moves.registry import check_by_id
from tests.support.copied_claims import change_of, context_of, manifest, storage_class

SNAPSHOTS = manifest("VolumeSnapshotClass.snapshot.storage.k8s.io", "snapshots", "")
LONGHORN = storage_class("longhorn", "driver.longhorn.io")
FIRST_LOG = {"result": "Successful", "logs": "created restic repository 1a2b at /notes\nsnapshot b70d967d saved"}


def backup(metadata=None, **mover):
    status = {"lastSyncTime": "2026-03-01T12:30:00Z", "lastSyncDuration": "30m", "latestMoverStatus": FIRST_LOG}
    return manifest("ReplicationSource", "notes", metadata=metadata, spec={"sourcePVC": "data", **mover}, status=status)


def result_of(check, context):
    context.clock = SimpleNamespace(monotonic=lambda: 0.0, now=lambda: datetime(2026, 3, 2, tzinfo=UTC))
    return check_by_id(check).run(context)


@pytest.mark.parametrize(
    ("restic", "words"),
    [
        ({"copyMethod": "Direct", "cacheStorageClassName": "longhorn"}, "cacheStorageClassName longhorn"),
        ({"copyMethod": "Clone", "storageClassName": "longhorn"}, "storageClassName longhorn"),
        ({"copyMethod": "Snapshot", "volumeSnapshotClassName": "snapshots"}, "volumeSnapshotClassName snapshots"),
        ({"copyMethod": "Snapshot"}, "rancher.io/local-path on Talos does not support"),
    ],
)
def test_backup_is_refused_until_talos_has_its_storage(restic, words):
    on_k3s = [backup(restic=restic), SNAPSHOTS]
    result = result_of("backups-can-continue", context_of(on_k3s))
    assert (result.verdict, words in result.message) == ("block", True)
    assert result.settled_by == "time"
    assert result_of("backups-can-continue", context_of(on_k3s, [LONGHORN, SNAPSHOTS])).verdict == "ok"


@pytest.mark.parametrize(("drivers", "verdict"), [([], "block"), ([manifest("CSIDriver", "nas", "")], "ok")])
def test_unknown_provisioner_takes_snapshots_only_if_talos_has_it_as_a_csi_driver(drivers, verdict):
    context = context_of([backup(restic={"copyMethod": "Snapshot"})], [storage_class("longhorn", "nas"), *drivers])
    assert result_of("backups-can-continue", context).verdict == verdict


@pytest.mark.parametrize(("labels", "can_be_accepted"), [({}, True), ({"helm.toolkit.fluxcd.io/name": "notes"}, False)])
def test_backup_of_a_chart_is_refused_and_cannot_be_accepted_if_flux_upgrades_the_release(labels, can_be_accepted):
    context = context_of([backup({"annotations": {"meta.helm.sh/release-name": "notes"}, "labels": labels}, restic={})])
    result = result_of("backups-can-continue", context)
    assert (result.verdict, "back to the K3s backup repository" in result.message, "outside the release" in result.fix) == ("block", True, True)
    assert ("accept-losses" in result.fix) == (bool(result.for_the_question)) == can_be_accepted


@pytest.mark.parametrize(("created", "verdict"), [("2026-03-01T12:00:00Z", "ok"), ("2026-02-01T12:00:00Z", "block")])
def test_only_the_first_backup_may_create_the_repository(created, verdict):
    assert result_of("backup-is-real", context_of([backup({"creationTimestamp": created}, restic={})])).verdict == verdict


def test_another_mover_passes_the_checks_of_restic_and_keeps_its_secret():
    source = backup(rclone={"rcloneConfig": "nas"})
    context = context_of([source, manifest("Secret", "nas", data={"rclone.conf": "hmac"})], [source])
    source["spec"]["trigger"] = {"manual": "pm-backup"}
    source["status"]["lastManualSync"] = "pm-backup"
    checks = ("backup-keeps-three", "restic-has-one-writer", "target-repository-is-its-own", "backup-is-real", "target-backup-is-real")
    assert [result_of(check, context).verdict for check in checks] == ["skip", "ok", "ok", "warn", "warn"]
    change = change_of(CopyBackupRepository("notes", "notes"), context)
    assert (change.ref.name, change.sent_only["copy-with-suffix"]) == ("nas", {})


@pytest.mark.parametrize(("has_moved", "cluster"), [(False, "Talos"), (True, "K3s")])
def test_cluster_without_the_app_may_not_sync_to_the_destination_of_another_mover(has_moved, cluster):
    mover = {"rcloneConfig": "nas", "rcloneDestPath": "notes"}
    context = context_of([backup(rclone=mover)], [backup(rclone=mover)])
    context.migration = SimpleNamespace(reached=lambda *_: has_moved)
    result = result_of("restic-has-one-writer", context)
    assert (result.verdict, f"on {cluster} would overwrite" in result.message) == ("block", True)


@pytest.mark.parametrize("on_talos", [[], [backup(rclone={"rcloneDestPath": "other"})], [backup(rclone={"rcloneDestPath": "notes"}, paused=True)]])
def test_another_mover_passes_while_talos_does_not_write_to_its_destination(on_talos):
    assert result_of("restic-has-one-writer", context_of([backup(rclone={"rcloneDestPath": "notes"})], on_talos)).verdict == "ok"


def test_each_running_mover_of_a_claim_moves_with_it():
    rclone = {"rclone": {"rcloneConfig": "nas"}}
    movers = {"notes": {"restic": {"repository": "notes"}}, "nas": rclone, "cloud": rclone, "old": {**rclone, "paused": True}}
    sources = [manifest("ReplicationSource", name, spec={"sourcePVC": "data", **mover}) for name, mover in movers.items()]
    assert _backups(SimpleNamespace(name="notes"), ("notes", "data"), (), sources) == ["notes/notes", "notes/nas", "notes/cloud"]


def test_namespace_that_talos_has_already_allows_privileged_movers():
    original = manifest("Namespace", "notes", "", {"annotations": {"volsync.backube/privileged-movers": "true"}})
    change = change_of(MakeNamespace("notes"), context_of([original], [manifest("Namespace", "notes", "")]))
    assert change.after == {r"metadata.annotations.volsync\.backube/privileged-movers": "true"}


def test_wait_for_the_first_backup_shows_the_problem_of_its_mover():
    unscheduled = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "pod has unbound claims"}
    owners = {"ownerReferences": [{"kind": "Job", "name": "volsync-src-notes", "controller": True}]}
    mover = manifest("Pod", "mover", metadata=owners, status={"phase": "Pending", "conditions": [unscheduled]})
    assert "pod has unbound claims" in result_of("target-backup-is-real", context_of([], [manifest("ReplicationSource", "notes"), mover])).message
