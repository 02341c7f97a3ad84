"""How the lab judges backups: by the content of the repositories, not by the status that VolSync reports."""

from typing import Any

from portkey_migrate.lab.objects.store import Writer
from portkey_migrate.lab.storage.records import count
from portkey_migrate.lab.verdict import data_audit
from portkey_migrate.lab.verdict.judge import verdict
from portkey_migrate.lab.world import Simulation

Operator = Any
APP = "vaultwarden"
TOOL = Writer("migrate", session="s1", token="3.4#1")


def request_backup(world: Simulation, tag: str = "pm-abcd-3-backup") -> None:
    world.store.patch("source", "ReplicationSource", APP, APP, {"spec": {"trigger": {"manual": tag}}}, TOOL)


def backup_reasons(world: Simulation, state: str) -> list[str]:
    result = verdict(world, {"apps": [{"name": APP, "method": "handover", "state": state, "outage_budget_seconds": 180.0}]})
    return [reason for reason in result["reasons"] if "backup" in reason]


def test_requested_backup_contains_all_earlier_writes(operator: Operator, world: Simulation) -> None:
    """Until the backup ends, they count as missing. Before the first request, no backup is required."""
    operator.wait(60)
    assert data_audit.writes_missing_in_source_backups(world, APP, world.started) == ()
    request_backup(world)
    assert count(data_audit.writes_missing_in_source_backups(world, APP, world.started)) == 120
    operator.wait_until(lambda: operator.backup_status().get("lastManualSync"), within=400)
    assert data_audit.writes_missing_in_source_backups(world, APP, world.started) == ()
    assert backup_reasons(world, "quiesced") == []


def test_empty_backup_is_not_clean(operator: Operator, world: Simulation) -> None:
    """VolSync reports success for the requested tag, but nobody can restore the 120 writes."""
    world.volsync.empty.add(f"source/{APP}/{APP}")
    operator.wait(60)
    request_backup(world)
    operator.wait_until(lambda: operator.backup_status().get("lastManualSync"), within=400)
    assert backup_reasons(world, "quiesced") == [f"{APP} is quiesced, but the backups on K3s lack 120 writes from before the backup was requested"]
    assert backup_reasons(world, "prepared") == []


def test_protected_requires_a_backup_by_the_target_in_its_own_repository(operator: Operator, world: Simulation) -> None:
    """The backup must contain the writes that the source accepted."""
    operator.wait(60)
    missing = f"{APP} is protected, but the backups on Talos lack 120 writes that K3s accepted"
    assert backup_reasons(world, "protected") == [missing]
    source_repository = data_audit.repository(world, "source", APP)
    assert source_repository is not None
    source_repository.save(world, ((-1_000_000, 120),), "target")
    assert backup_reasons(world, "protected") == [missing, f"{APP}: the K3s backup repository contains 1 backups from Talos"]


def test_app_without_backups_lacks_no_writes(operator: Operator, world: Simulation) -> None:
    """Without a ReplicationSource there is no repository."""
    operator.wait(60)
    assert data_audit.repository(world, "source", "speedtest") is None
    assert (
        data_audit.writes_missing_in_source_backups(world, "speedtest", world.started),
        data_audit.writes_missing_in_target_backups(world, "speedtest", world.started),
    ) == ((), ())
