"""What a restore from snapshots announces for a volume that was copied to Talos. `tests/long/moves` compares other announcements with real losses."""

from dataclasses import replace
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest

from portkey_migrate.commands.session.recovery.from_snapshots import SnapshotSet, losses
from portkey_migrate.core.model.ways import COPY
from portkey_migrate.moves import kinds

TAKEN = datetime(2026, 1, 10, 12, tzinfo=UTC)


def announcement(image, stopped_at):
    """Of an app that was stopped on K3s at that hour, and runs on Talos. The snapshots are from 12 o'clock."""
    typical = kinds.by_name("app").typical("notes", "copied")
    inventory = replace(typical, volumes=(replace(typical.volumes[0], claim="data", way=COPY, image=image, share=""),), shares=(), replicated=())
    app = SimpleNamespace(id="app/notes", kind="app", name="notes", method="copy", state="protected")
    move = SimpleNamespace(id=stopped_at, purpose=None, outcome="done", reaches="protected", ended=TAKEN)
    rows = [
        SimpleNamespace(item={"effect": effect}, attempt=1, sent_at=TAKEN.replace(hour=stopped_at)) for effect in ("stops:source", "starts:target")
    ]
    journal = SimpleNamespace(subjects=lambda: [app], transitions=lambda _: [move], rows=lambda _: rows)
    subjects = SimpleNamespace(
        journal=journal,
        plan=SimpleNamespace(apps={}),
        of_source=lambda: None,
        find=lambda _: app,
        recorded_method=lambda _: "copy",
        inventory=lambda _: inventory,
        full_lifecycle=lambda _: kinds.lifecycle("app", "copy"),
        started_rows=lambda *_: [(move, row) for row in rows],
    )
    return [*losses(subjects, SnapshotSet(SimpleNamespace(id=12, key="pm-1a2b-12"), {"attic": 100}, {}, TAKEN, {100: "attic"}))][-1]


@pytest.mark.parametrize(("image", "stopped_at", "lost_since"), [("", 9, 9), ("", 15, 12), ("in-ceph", 9, 9), ("in-ceph", 15, 15)])
def test_volume_in_a_vm_loses_writes_from_the_earlier_time_and_one_in_ceph_from_the_stop(image, stopped_at, lost_since):
    assert announcement(image, stopped_at).startswith(f"app/notes: LOSES all writes to data since Sat 2026-01-10 {lost_since:02}:00:00 UTC")
