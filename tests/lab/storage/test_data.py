"""Write records, lost writes, and the time that the simulation of a week takes."""

import pickle
import time
from typing import Any

import pytest

from portkey_migrate.lab.storage.records import Records, count, minus, union
from portkey_migrate.lab.verdict import data_audit
from portkey_migrate.lab.verdict.judge import verdict
from portkey_migrate.lab.world import Simulation
from portkey_migrate.lab.worlds import catalog as worlds

Operator = Any
APP = "vaultwarden"


@pytest.mark.parametrize(
    ("records", "subtracted", "expected"),
    [
        (((0, 10),), ((3, 5),), ((0, 3), (5, 10))),
        (((0, 10),), ((0, 10),), ()),
        (((0, 4), (6, 9)), ((2, 7),), ((0, 2), (7, 9))),
        (((0, 4),), (), ((0, 4),)),
        ((), ((0, 4),), ()),
    ],
)
def test_records_are_subtracted(records: Records, subtracted: Records, expected: Records) -> None:
    """Records are half-open intervals."""
    assert minus(records, subtracted) == expected


def test_union_merges_touching_records_and_drops_empty_ones() -> None:
    assert union(((0, 3), (5, 6)), ((3, 5), (9, 9))) == ((0, 6),)
    assert count(((0, 3), (5, 6))) == 4


def test_writes_are_acknowledged_only_while_a_pod_serves(operator: Operator, world: Simulation) -> None:
    """Users write twice a second."""
    operator.wait(60)
    assert world.environment.users.answered_requests(APP, world.started, world.now) == {"source": 120, "target": 0, "none": 0}
    assert count(minus(world.ceph.content(world, operator.image), ((-1_000_000, 0),))) == 120
    operator.pause_sync("source")
    operator.scale("source", 0)
    operator.wait_until(lambda: operator.serving_cluster() == "none")
    assert data_audit.lost_writes(world, APP, world.started) == 0


def test_rollback_to_a_snapshot_loses_the_later_writes(operator: Operator, world: Simulation) -> None:
    operator.wait(10)
    assert operator.run("rbd", "snap", "create", f"{operator.image_spec}@then")["code"] == 0
    operator.wait(10)
    image = world.ceph.images[*operator.image_spec.split("/")]
    image.base = image.snapshots[-1].content
    image.since = world.now
    assert data_audit.lost_writes(world, APP, world.started) == 20
    operator.wait(10)
    assert data_audit.lost_writes(world, APP, world.started) == 20
    result = verdict(world, {"apps": [{"name": APP, "method": "handover", "state": "planned", "outage_budget_seconds": 180}]})
    assert result["verdict"] == "not-clean"
    assert "20 acknowledged writes" in result["reasons"][0]


def test_deleted_image_loses_all_writes(operator: Operator, world: Simulation) -> None:
    """The reclaim policy is `Delete`."""
    operator.wait(10)
    operator.pause_sync("source")
    operator.scale("source", 0)
    operator.delete("source", "PersistentVolumeClaim", APP)
    operator.wait(60)
    assert data_audit.lost_writes(world, APP, world.started) >= 20


def test_two_images_for_one_app_count_as_split_brain() -> None:
    """In this world both clusters run the app. The time counts from the first change by `migrate`."""
    world = worlds.make("portkey-as-found", 7)
    world.run_until(world.now + 100)
    assert sum(data_audit.two_writer_seconds(world, APP, world.started)) == 0
    world.store.ledger.append({"t": world.now, "session": "s1", "changed": True, "token": ""})
    world.run_until(world.now + 100)
    double_writes = data_audit.two_writer_seconds(world, APP, world.started)
    assert double_writes.same_image == 0.0
    assert double_writes.split_brain == pytest.approx(100.0)


def test_simulating_a_week_takes_less_than_a_second(world: Simulation) -> None:
    """The week includes 28 backups, each with a copy of the volume and a mover."""
    started = time.process_time()
    world.run_until(world.now + 7 * 86400)
    assert time.process_time() - started < 1.0


def test_copy_taken_during_a_backup_develops_like_the_original(operator: Operator, world: Simulation) -> None:
    operator.patch("source", "ReplicationSource", APP, {"spec": {"trigger": {"manual": "mine"}}})
    operator.wait(20)
    copy = pickle.loads(pickle.dumps(world))  # noqa: S301 (created in this line)
    for simulation in (world, copy):
        simulation.run_until(simulation.now + 400)
    assert copy.store.list("source", "ReplicationSource") == world.store.list("source", "ReplicationSource")
    assert copy.store.get("source", "ReplicationSource", APP, APP)["status"]["lastManualSync"] == "mine"
