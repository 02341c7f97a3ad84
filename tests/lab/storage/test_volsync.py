"""VolSync: the phases of a sync, and reports of success that do not mean a backup."""

import re
from datetime import datetime
from typing import Any

import pytest

from portkey_migrate.lab.controllers import jobs
from portkey_migrate.lab.controllers.volsync import go_duration
from portkey_migrate.lab.objects.store import timestamp
from portkey_migrate.lab.storage.restic import Repository
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds import catalog as worlds

Operator = Any
APP = "vaultwarden"


def reason(status: Any) -> str:
    return next((str(condition["reason"]) for condition in status.get("conditions", ()) if condition["type"] == "Synchronizing"), "")


def request_backup(operator: Operator, tag: str, cluster: str = "source") -> None:
    operator.patch(cluster, "ReplicationSource", APP, {"spec": {"trigger": {"manual": tag}}})


def wait_until_idle(operator: Operator) -> None:
    operator.wait_until(lambda: reason(operator.backup_status()).startswith("Waiting"), within=900)


def repository(world: Simulation, path: str = "/repository/vaultwarden") -> Repository:
    return next(found for name, found in world.volsync.repositories.items() if name.endswith(path))


def test_manual_sync_goes_through_three_phases(operator: Operator) -> None:
    """A sync takes 30-180 s, plus up to 90 s of jitter."""
    seen: list[str] = []
    request_backup(operator, "mine")
    started = operator.world.now

    def ended() -> bool:
        current = reason(operator.backup_status())
        if not seen or seen[-1] != current:
            seen.append(current)
        return operator.backup_status().get("lastManualSync") == "mine" and current == "WaitingForManual"

    operator.wait_until(ended, within=400)
    assert seen == ["WaitingForSchedule", "SyncInProgress", "CleaningUp", "WaitingForManual"]
    assert 30 <= operator.world.now - started <= 300
    assert "lastSyncStartTime" not in operator.backup_status()
    assert "nextSyncTime" not in operator.backup_status()


def test_annotation_from_the_runbook_triggers_no_backup(operator: Operator) -> None:
    """VolSync does not know this annotation (facts/volsync#manual-trigger)."""
    before = operator.backup_status()
    operator.patch("source", "ReplicationSource", APP, {"metadata": {"annotations": {"volsync.backube/trigger-backup": "final-1"}}})
    operator.wait(600)
    assert operator.backup_status() == before


def test_synchronizing_is_the_only_condition_type(operator: Operator) -> None:
    """There is no condition `Completed` (facts/volsync#conditions)."""
    request_backup(operator, "mine")
    wait_until_idle(operator)
    assert [condition["type"] for condition in operator.backup_status()["conditions"]] == ["Synchronizing"]
    assert [condition["type"] for condition in operator.get("source", "ReplicationDestination", f"{APP}-dst")["status"]["conditions"]] == [
        "Synchronizing"
    ]


def test_mover_log_names_the_saved_snapshot(operator: Operator, world: Simulation) -> None:
    """See facts/volsync#success-without-data."""
    request_backup(operator, "mine")
    operator.wait_until(lambda: operator.backup_status().get("lastManualSync") == "mine", within=400)
    mover = operator.backup_status()["latestMoverStatus"]
    found = re.search(r"^snapshot ([0-9a-f]{8,}) saved$", mover["logs"], re.MULTILINE)
    assert mover["result"] == "Successful"
    assert found is not None
    assert repository(world).backups[-1].id == found[1]
    assert re.search(r"^processed (\d+) files, (.+) in", mover["logs"], re.MULTILINE)
    assert re.search(r"^Added to the repository: (.+)", mover["logs"], re.MULTILINE)
    assert len(mover["logs"]) <= 1024


def test_backup_of_an_empty_directory_is_reported_as_successful(operator: Operator, world: Simulation) -> None:
    """Nothing is saved (facts/volsync#success-without-data)."""
    operator.image.base = ()
    world.environment.users.series[APP] = []
    before = list(repository(world).backups)
    request_backup(operator, "mine")
    operator.wait_until(lambda: operator.backup_status().get("lastManualSync") == "mine", within=400)
    assert operator.backup_status()["latestMoverStatus"]["result"] == "Successful"
    assert operator.backup_status()["latestMoverStatus"]["logs"] == "== Directory is empty skipping backup ==="
    assert repository(world).backups == before


def test_running_sync_adopts_a_tag_that_was_set_after_its_start(operator: Operator, world: Simulation) -> None:
    """The backup may lack writes made after it started (facts/volsync#trigger-during-a-sync)."""
    syncs: Any = world.controllers["source/volsync"]
    syncs.start_sync(world, "ReplicationSource", APP, APP)
    operator.wait(25)
    asked_at = world.now
    request_backup(operator, "mine")
    operator.wait_until(lambda: "lastSyncStartTime" not in operator.backup_status(), within=400)
    assert operator.backup_status().get("lastManualSync") == "mine"
    assert datetime.fromisoformat(operator.backup_status()["lastSyncTime"]).timestamp() > asked_at
    operator.wait(400)
    assert operator.backup_status()["lastManualSync"] == "mine"
    assert len([backup for backup in repository(world).backups if backup.t > asked_at]) == 1


def test_manual_trigger_suspends_the_schedule(operator: Operator) -> None:
    """An overdue scheduled sync starts as soon as the trigger is removed (facts/volsync#manual-trigger)."""
    request_backup(operator, "mine")
    wait_until_idle(operator)
    operator.wait(12 * 3600)
    assert operator.backup_status()["lastManualSync"] == "mine"
    operator.patch("source", "ReplicationSource", APP, {"spec": {"trigger": {"manual": None}}})
    operator.wait_until(lambda: "lastSyncStartTime" in operator.backup_status(), within=1)
    wait_until_idle(operator)
    assert "lastManualSync" not in operator.backup_status()
    assert "nextSyncTime" in operator.backup_status()


def test_without_retain_one_backup_is_kept() -> None:
    """VolSync runs `restic forget` with `--keep-last 1` (facts/volsync#retention)."""
    as_found = worlds.make("portkey-as-found", 7)
    assert len(repository(as_found).backups) == 1
    as_found.run_until(as_found.now + 86400)
    assert len(repository(as_found).backups) == 1


def test_retain_keeps_daily_and_weekly_backups(operator: Operator, world: Simulation) -> None:
    """The policy is daily 7, weekly 4, last 3, as phase 0 requires."""
    operator.wait(20 * 86400)
    days = {timestamp(backup.t)[:10] for backup in repository(world).backups}
    assert len(days) >= 7
    assert 9 <= len(repository(world).backups) <= 14


def test_first_backup_of_the_target_deletes_those_of_the_source_in_a_shared_repository() -> None:
    """Restic counts the backups of both clusters as one group (facts/volsync#one-writer-per-repository)."""
    as_found = worlds.make("portkey-as-found", 7)
    assert [backup.cluster for backup in repository(as_found).backups] == ["target"]


def test_backup_waits_for_the_lock_of_another_mover(operator: Operator, world: Simulation) -> None:
    """See facts/volsync#one-writer-per-repository."""
    repository(world).lock = "target/vaultwarden/vaultwarden"
    request_backup(operator, "mine")
    operator.wait(600)
    assert reason(operator.backup_status()) == "SyncInProgress"
    repository(world).lock = ""
    operator.wait_until(lambda: operator.backup_status().get("lastManualSync") == "mine", within=400)
    assert repository(world).lock == ""


def test_new_replication_source_starts_a_backup_at_once(operator: Operator) -> None:
    """It ignores its schedule (facts/volsync#first-sync)."""
    spec = operator.get("source", "ReplicationSource", APP)["spec"]
    operator.create("source", "ReplicationSource", "second", spec)
    operator.wait(5)
    assert "lastSyncStartTime" in operator.get("source", "ReplicationSource", "second").get("status", {})


def test_replication_destination_restores_only_once(operator: Operator) -> None:
    """The claim with a `dataSourceRef` was filled from its image when the claim was created.

    See facts/volsync#restores-happen-once, facts/volsync#claims-that-fill-themselves.
    """
    status = operator.get("source", "ReplicationDestination", f"{APP}-dst")["status"]
    assert status["lastManualSync"] == "restore-once"
    assert re.match(r"restoring snapshot [0-9a-f]{8} of", status["latestMoverStatus"]["logs"])
    before = (status, operator.image.name)
    operator.wait(7 * 86400)
    assert (operator.get("source", "ReplicationDestination", f"{APP}-dst")["status"], operator.image.name) == before


def test_claim_is_pending_until_its_destination_has_an_image(operator: Operator) -> None:
    """A claim with a `volumeName` does not wait (facts/volsync#claims-that-fill-themselves)."""
    claim = operator.get("source", "PersistentVolumeClaim", APP)["spec"]
    spec = {key: value for key, value in claim.items() if key != "volumeName"}
    spec["dataSourceRef"] = {**spec["dataSourceRef"], "name": "later"}
    operator.create("source", "PersistentVolumeClaim", "filled", spec)
    operator.wait(60)
    assert operator.get("source", "PersistentVolumeClaim", "filled")["status"]["phase"] == "Pending"
    operator.create("source", "ReplicationDestination", "later", operator.get("source", "ReplicationDestination", f"{APP}-dst")["spec"])
    operator.wait_until(lambda: operator.get("source", "PersistentVolumeClaim", "filled")["status"]["phase"] == "Bound", within=400)


def test_restore_from_an_empty_repository_is_reported_as_successful(operator: Operator, world: Simulation) -> None:
    """The claim is then filled without data (facts/volsync#success-without-data)."""
    repository(world).backups.clear()
    spec = {**operator.get("source", "ReplicationDestination", f"{APP}-dst")["spec"]}
    operator.create("source", "ReplicationDestination", "later", spec)
    operator.wait_until(lambda: "latestImage" in operator.get("source", "ReplicationDestination", "later").get("status", {}), within=400)
    assert "No data will be restored" in operator.get("source", "ReplicationDestination", "later")["status"]["latestMoverStatus"]["logs"]


def test_quota_of_zero_pods_blocks_movers(operator: Operator) -> None:
    """The Job exists. Its Pod is created after the quota was raised (facts/kubernetes#back-off-after-a-quota)."""
    operator.fence("source", "0")
    request_backup(operator, "mine")
    operator.wait(900)
    assert reason(operator.backup_status()) == "SyncInProgress"
    assert operator.get("source", "Job", f"volsync-src-{APP}")["status"] == {"active": 1}
    assert not [pod for pod in operator.objects("source", "Pod", APP) if pod["metadata"]["name"].startswith("volsync")]
    operator.fence("source", "1000")
    operator.wait_until(lambda: operator.backup_status().get("lastManualSync") == "mine", within=900)


def test_mover_reads_a_copy_of_the_volume_and_cleans_up(operator: Operator, world: Simulation) -> None:
    """The app's own image has one client all the time."""
    images = len(world.ceph.images)
    request_backup(operator, "mine")
    max_clients = 0

    def ended() -> bool:
        nonlocal max_clients
        max_clients = max(max_clients, len(operator.image.clients))
        return operator.backup_status().get("lastManualSync") == "mine" and reason(operator.backup_status()).startswith("Waiting")

    operator.wait_until(ended, within=400)
    operator.wait(60)
    assert max_clients == 1
    assert len(world.ceph.images) == images
    for kind in ("Job", "VolumeSnapshot"):
        assert [obj["metadata"]["name"] for obj in operator.objects("source", kind, APP) if "src" in obj["metadata"]["name"]] == []
    assert [obj["metadata"]["name"] for obj in operator.objects("source", "PersistentVolumeClaim", APP)] == [APP]


@pytest.mark.parametrize(
    ("schedule", "after", "due"),
    [
        ("0 */6 * * *", "2026-01-10T12:00:00+00:00", "2026-01-10T18:00:00+00:00"),
        ("0 0 * * *", "2026-01-10T12:00:00+00:00", "2026-01-11T00:00:00+00:00"),
        ("15,45 8-10 * * *", "2026-01-10T08:15:00+00:00", "2026-01-10T08:45:00+00:00"),
        ("0 18 * * *", "2026-01-10T18:00:00+00:00", "2026-01-11T18:00:00+00:00"),
    ],
)
def test_schedule_returns_its_next_time(schedule: str, after: str, due: str) -> None:
    assert jobs.next_time(schedule, datetime.fromisoformat(after).timestamp()) == datetime.fromisoformat(due).timestamp()


def test_duration_is_written_as_go_does() -> None:
    assert [*map(go_duration, (180.00002, 180.0001, 62.5, 7))] == ["3m0s", "3m0.0001s", "1m2.5s", "7s"]
