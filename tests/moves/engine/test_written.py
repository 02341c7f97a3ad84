"""How much was written since the switchover. What cannot be measured is named, and prevents nothing."""

from dataclasses import replace
from typing import Any

import pytest

from portkey_migrate.core.cluster.context import Context
from portkey_migrate.core.errors import Unreachable
from portkey_migrate.core.migration import NothingBegun
from portkey_migrate.core.model import AppInventory, Change, Database, Member, Ref
from portkey_migrate.core.model.results import CheckResult, ok
from portkey_migrate.core.sizes import size_text
from portkey_migrate.data.volumes.ceph import RestorePoint
from portkey_migrate.moves.rollback.written import written
from tests.support.inventories import make_image, make_inventory
from tests.support.journals import EMPTY_PLAN

FOUND = make_inventory("photos", make_image("photos", "csi-vol-1"))
WITH_DATABASE = replace(FOUND, databases=(Database("photos", "photos", "postgres", "postgres"),))
STEP = RestorePoint("ceph-block", "csi-vol-1", "t0")
SNAPSHOT = {STEP.name: Change(Ref("ceph", "Snapshot", "ceph-block", "csi-vol-1@pm-8f2c-3-t0"), None, {"name": "pm-8f2c-3-t0"})}
POD = {
    "metadata": {
        "ownerReferences": [{"kind": "ReplicaSet", "name": "photos-5d8f7"}],
        "name": "photos-1",
        "namespace": "photos",
        "labels": {"app": "photos"},
    },
    "status": {"conditions": [{"type": "Ready", "status": "True"}]},
}
DEPLOYMENT = {"metadata": {"name": "photos", "namespace": "photos"}, "spec": {"selector": {"matchLabels": {"app": "photos"}}}}


class Systems:
    """Ceph, the target and the databases. An answer of None is an error."""

    def __init__(self, count: int | None, rows: dict[str, int] | None) -> None:
        self.answers: dict[str, Any] = {"changed": count, "rows": rows}
        self.asked: list[dict[str, Any]] = []

    def changed_bytes(self, pool, image, *, since):
        return self._answer("changed", pool=pool, image=image, since=since)

    def rows(self, where, **limits):
        return self._answer("rows", **where, **limits)

    def _answer(self, question: str, **values: Any) -> Any:
        self.asked.append({"question": question, **values})
        if self.answers[question] is None:
            raise Unreachable(f"{question}: timed out")
        return self.answers[question]

    def list(self, kind: str, _namespace: str) -> tuple[list[dict[str, Any]], str]:
        return [POD if kind == "Pod" else DEPLOYMENT], "1"


def measure(systems: Systems, inventory: AppInventory = FOUND, *, snapshot: bool = True, counted: dict[str, int] | None = None) -> CheckResult:
    unused: Any = None
    system: Any = systems
    results = {"rows-are-counted": ok("", rows=counted)} if counted else {}
    everything = dict.fromkeys(("ceph", "target", "databases"), system)
    context = Context(
        "app/photos",
        "",
        unused,
        everything,
        unused,
        unused,
        plan=EMPTY_PLAN,
        migration=NothingBegun(),
        changes=SNAPSHOT if snapshot else {},
        results=results,
    )
    context.inventory = inventory
    return written(context, inventory)


def test_volumes_are_compared_with_the_snapshot_from_the_outage() -> None:
    systems = Systems(812 * 1024, None)
    result = measure(systems)
    assert (result.message, result.values["bytes"]) == ("at most about 812.0 KiB", 812 * 1024)
    assert systems.asked == [{"question": "changed", "pool": "ceph-block", "image": "csi-vol-1", "since": "pm-8f2c-3-t0"}]


def test_rows_are_compared_with_the_count_before_the_stop() -> None:
    """Each table by itself: rows that were deleted in one do not hide new ones in another."""
    before = {"photos/postgres public.asset": 100, "photos/postgres public.session": 9}
    systems = Systems(4096, {"public.asset": 112, "public.session": 4, "public.new": 1})
    result = measure(systems, WITH_DATABASE, counted=before)
    assert result.message == "at most about 4.0 KiB, 13 more database rows, and 5 fewer in other tables"
    assert systems.asked[-1]["side"] == "target"


@pytest.mark.parametrize(
    ("systems", "inventory", "options", "message"),
    [
        (Systems(None, None), FOUND, {}, "not measured for volumes (changed: timed out)"),
        (Systems(5, None), FOUND, {"snapshot": False}, "not measured for volumes (no snapshot)"),
        (Systems(5, None), WITH_DATABASE, {}, "at most about 5 B; not measured for database rows (not counted before the move)"),
        (Systems(5, None), WITH_DATABASE, {"counted": {"a": 1}}, "at most about 5 B; not measured for database rows (rows: timed out)"),
        (Systems(5, None), replace(FOUND, shares=("192.0.2.1:/photos",)), {}, "at most about 5 B; not measured for files on NFS"),
        (Systems(5, None), replace(FOUND, volumes=(), shares=("192.0.2.1:/photos",)), {}, "not measured for files on NFS"),
        (
            Systems(5, None),
            replace(FOUND, volumes=(replace(FOUND.volumes[0], image="", way="copy"),)),
            {},
            "not measured for files on copied volumes",
        ),
    ],
)
def test_what_cannot_be_measured_is_named(systems: Systems, inventory: AppInventory, options: Any, message: str) -> None:
    """A rollback must be possible while Ceph or the database does not answer."""
    result = measure(systems, inventory, **options)
    assert (result.message, result.passes) == (message, True)


def test_database_without_a_ready_pod_is_not_measured() -> None:
    without_pods = replace(
        WITH_DATABASE, members=(Member("Deployment", "other", 1, "photos"),), databases=(Database("photos", "other", "db", "postgres"),)
    )
    result = measure(Systems(5, {"a": 1}), without_pods, counted={"a": 1})
    assert result.message == "at most about 5 B; not measured for database rows (no Pod of other is ready on Talos)"


@pytest.mark.parametrize(("count", "text"), [(0, "0 B"), (1023, "1023 B"), (831_488, "812.0 KiB"), (3 * 1024**3, "3.0 GiB")])
def test_sizes_have_a_unit(count: int, text: str) -> None:
    assert size_text(count) == text
