"""The fences and the Pods of both clusters tell where the newest data of an app is, or nothing."""

from types import SimpleNamespace

import pytest

from portkey_migrate.apps.fence import FenceState
from portkey_migrate.core.cluster.workloads import REPLICA_LABEL
from portkey_migrate.moves.lost_computer import catch_up
from portkey_migrate.moves.lost_computer.catch_up import Sides, SideState

OPEN, MISSING = SideState(True, False, False, 0), SideState(False, False, False, 0)  # noqa: FBT003 (a table)


def closed(stamp, *, has_pods=False):
    return SideState(is_open=False, is_closed=True, has_pods=has_pods, stamp=stamp)


CASES = {
    "before the downtime": (OPEN, closed(0), "source"),
    "the Pods on K3s still end": (closed(4, has_pods=True), closed(0), "source"),
    "in the copy": (closed(4), closed(0), "source"),
    "on Talos": (closed(4), OPEN, "target"),
    "in the copy back": (closed(4), closed(6), "target"),
    "back on K3s": (OPEN, closed(6), "source"),
    "in the copy of a second move": (closed(9), closed(6), "source"),
    "Talos has returned after a rollback without it": (OPEN, OPEN, None),
    "Pods behind a closed fence": (closed(4, has_pods=True), OPEN, None),
    "Pods on the side that has not run last": (closed(4, has_pods=True), closed(6), None),
    "closed by an earlier release": (closed(0), closed(0), None),
    "the namespace on Talos is gone": (closed(4), MISSING, None),
    "Talos does not answer": (closed(4), None, None),
}


@pytest.mark.parametrize(("source", "target", "side"), CASES.values(), ids=CASES)
def test_side_with_the_newest_data(source, target, side):
    assert Sides(source, target).newest() == side


@pytest.mark.parametrize(("stamp_of_talos", "follower", "side"), [(0, "target", "source"), (6, "source", "target")], ids=["move", "rollback"])
def test_replica_of_a_database_does_not_count_as_the_app(monkeypatch, stamp_of_talos, follower, side):
    def fence(stamp):
        return lambda *_: [SimpleNamespace(read_state=lambda _: FenceState(is_open=False, is_closed=True, stamp=stamp))]

    monkeypatch.setattr(catch_up, "close_fence", fence(4))
    monkeypatch.setattr(catch_up, "open_fence", fence(stamp_of_talos))
    monkeypatch.setattr(catch_up, "app_pods", lambda _, on: [{"metadata": {"labels": {REPLICA_LABEL: "db"}}}] if on == follower else [])
    assert Sides.read(SimpleNamespace(identity=("source", "target")), SimpleNamespace(installed=False)).newest() == side
