"""Backups by VolSync that follow their schedule pass, and those that have missed two runs block."""

from datetime import datetime
from types import SimpleNamespace

import pytest

from portkey_migrate.core.model import Observation
from portkey_migrate.moves.registry import check_by_id
from tests.support.fake_cluster import FakeCluster
from tests.support.journals import EMPTY_PLAN


def verdict(check, *, schedule="0 3 * * *", ended="2026-01-09T03:01", now="2026-01-09T12:00", retain=None):
    source = {"spec": {"trigger": {"schedule": schedule}, "restic": {"retain": retain}}, "status": {"lastSyncTime": f"{ended}:00Z"}}
    inventory = SimpleNamespace(backups=("notes/notes",), volumes=(), replicated=())
    context = SimpleNamespace(inventory=inventory, get=lambda _: Observation(source), now=lambda: datetime.fromisoformat(f"{now}Z"))
    context.system = lambda _: FakeCluster()
    context.plan = EMPTY_PLAN
    context.node = None
    context.subject = "app/notes"
    return check_by_id(check).run(context).verdict


# The 9th of January 2026 is a Friday.
@pytest.mark.parametrize(
    ("schedule", "ended", "healthy_at", "stale_at"),
    [
        ("0 */6 * * *", "2026-01-09T06:02", "2026-01-09T18:01", "2026-01-09T18:03"),
        ("@daily", "2026-01-09T00:10", "2026-01-11T00:09", "2026-01-11T00:11"),
        ("0 9-17 * * *", "2026-01-09T17:01", "2026-01-10T09:30", "2026-01-10T10:02"),
        ("0 9-17 * * *", "2026-01-09T08:00", "2026-01-09T10:30", "2026-01-09T11:01"),  # a backup that was started by hand
        ("0 3 * * 1-5", "2026-01-09T03:01", "2026-01-11T20:00", "2026-01-13T03:02"),
        ("0 3 * * SUN", "2026-01-04T03:01", "2026-01-10T20:00", "2026-01-18T03:02"),
        ("CRON_TZ=Asia/Dubai 0 3 * * 0", "2026-01-03T23:01", "2026-01-17T23:00", "2026-01-17T23:02"),
        ("0 3 1 */3 *", "2026-01-01T03:01", "2026-03-30T00:00", "2026-07-01T03:02"),
        ("0 3 */10 * 1", "2026-01-01T03:01", "2026-01-10T00:00", "2026-01-11T03:02"),  # the 1st, 11th and 21st, and each Monday
        ("@every 72h", "2026-01-01T03:01", "2026-01-07T03:00", "2026-01-07T03:02"),
        ("0 3 ? * *", "2026-01-09T03:01", "2026-01-11T03:00", "2026-01-11T03:02"),
    ],
)
def test_backup_is_stale_when_the_second_run_after_it_is_overdue(schedule, ended, healthy_at, stale_at):
    assert [verdict("backup-is-fresh", schedule=schedule, ended=ended, now=now) for now in (healthy_at, stale_at)] == ["ok", "block"]


@pytest.mark.parametrize("schedule", ["", "every day", "61 * * * *", "* * * *", "0 0 31 2 *", "CRON_TZ=Nowhere 0 3 * * 0", "TZ=", "0 0 0 * * 0"])
def test_backup_without_a_usable_schedule_may_be_two_days_old(schedule):
    assert [verdict("backup-is-fresh", schedule=schedule, now=now) for now in ("2026-01-11T03:00", "2026-01-11T03:02")] == ["ok", "block"]


@pytest.mark.parametrize(
    ("schedule", "retain", "expected"),
    [
        ("0 3 * * *", {"within": "30d"}, "ok"),
        ("0 3 * * *", {"within": "2d12h"}, "ok"),
        ("0 3 * * *", {"within": "36h"}, "block"),
        ("0 3 * * 0", {"within": "10d"}, "block"),
        ("", {"within": "1m"}, "ok"),
        ("0 3 * * *", {"daily": 1, "weekly": 1, "monthly": 1}, "block"),
        ("0 3 * * *", {"daily": 1, "last": "3"}, "ok"),
        ("0 3 * * *", {"daily": -1}, "ok"),
    ],
)
def test_three_backups_have_to_be_kept_by_one_rule(schedule, retain, expected):
    assert verdict("backup-keeps-three", schedule=schedule, retain=retain) == expected
