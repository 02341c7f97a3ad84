"""Fault selection, copies of the lab's world and crash points."""

import pickle
from pathlib import Path
from random import Random

import pytest

from portkey_migrate.lab import copies
from portkey_migrate.lab.copies import CrashPoints
from portkey_migrate.lab.faults import FAULTS, draw_faults, parse_fault
from portkey_migrate.lab.verdict.fingerprint import fingerprint
from portkey_migrate.lab.worlds import catalog as worlds


def rng(seed: int) -> Random:
    return Random(f"{seed}:faults")  # noqa: S311 (reproducible by its seed, not for security)


def test_fifty_seeds_cover_each_mutating_call_and_each_fault_kind() -> None:
    """Each seed breaks at least one mutating call. Together they break each of the 16."""
    draws = [draw_faults(rng(seed), 16) for seed in range(1, 51)]
    assert all(any(fault.counts == "mutating" for fault in draw) for draw in draws)
    assert {fault.nth for draw in draws for fault in draw if fault.counts == "mutating"} == set(range(1, 17))
    assert {fault.kind for draw in draws for fault in draw} == set(FAULTS)


def test_same_seed_selects_the_same_faults() -> None:
    assert draw_faults(rng(9), 16) == draw_faults(rng(9), 16)


@pytest.mark.parametrize("text", ["gremlin@1", "conflict", "conflict@x", "conflict@-1", "@3"])
def test_invalid_fault_is_rejected_with_a_list_of_valid_kinds(text: str) -> None:
    """The syntax is KIND@N or KIND@all."""
    with pytest.raises(ValueError, match="delayed-duplicate"):
        parse_fault(text)


def test_copied_world_develops_like_the_original(tmp_path: Path) -> None:
    original = worlds.make("portkey", 3)
    original.run_until(original.now + 30)
    copies.save(original, None, tmp_path)
    copy = copies.load(tmp_path)
    for world in (original, copy):
        world.run_until(world.now + 600)
    assert fingerprint(original) == fingerprint(copy)
    assert original.rng("latency:pod-start").random() == copy.rng("latency:pod-start").random()


def test_copy_of_the_world_is_small() -> None:
    """A crash test run saves about 100 copies. The test limits their size, because the time depends on the machine."""
    assert len(pickle.dumps(worlds.make("portkey", 1), pickle.HIGHEST_PROTOCOL)) < 3_000_000


def test_crash_points_are_numbered_and_the_world_stops_at_the_requested_one(tmp_path: Path) -> None:
    """Each recorded point has its own copy of the state directory."""
    world = worlds.make("small", 1)
    state = tmp_path / "state"
    state.mkdir()
    (state / "journal.db").write_text("x")
    (state / "journal.db-shm").write_text("index")
    points = CrashPoints(world, state)
    points.record_into, points.stop_at = tmp_path / "points", 2
    points.record_commit()
    assert not points.stopped
    points.record_commit()
    assert points.stopped
    assert [point.n for point in points.recorded] == [1, 2]
    copied = tmp_path / "points" / "0002" / "state"
    assert [file.name for file in copied.iterdir()] == ["journal.db"]
