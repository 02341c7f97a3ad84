"""Moves and rollbacks of a toy system that are killed at each request, or whose requests get lost or are delayed."""

import itertools

import pytest

from portkey_migrate.core.steps import Retry
from portkey_migrate.moves.engine.late_requests import SERVER_TIMEOUT
from tests.support.toy_moves import REQUESTS_OF_A_MOVE, VALUES_AFTER_MOVE, Harness, advance, harness, rollback, run_until_done
from tests.support.toy_system import Make

__all__ = ["harness"]

FAULTS = ["lost", "late", "kill-before", "kill-after", "kill-late"]


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("n", range(REQUESTS_OF_A_MOVE))
@pytest.mark.parametrize("delay_in_reads", [1, 2, 50])
def test_repeated_command_completes_a_disturbed_move(harness: Harness, fault: str, n: int, delay_in_reads: int) -> None:
    """The result is that of an undisturbed move, and no step takes effect twice."""
    harness.toy.faults, harness.toy.delay_in_reads = {n: fault}, delay_in_reads
    assert run_until_done(harness, advance("committed")).state == "committed"
    harness.toy.deliver_delayed()
    assert harness.values() == VALUES_AFTER_MOVE
    assert len(harness.toy.effects) == len({token.partition("#")[0] for token, _ in harness.toy.effects})


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("n", range(REQUESTS_OF_A_MOVE))
@pytest.mark.parametrize("delay_in_reads", [1, 2, 50])
def test_rollback_of_a_disturbed_move_restores_the_original_objects(harness: Harness, fault: str, n: int, delay_in_reads: int) -> None:
    """Also if a delayed request arrives after the rollback."""
    harness.toy.faults, harness.toy.delay_in_reads = {n: fault}, delay_in_reads
    harness.run(advance("committed"))
    run_until_done(harness, rollback("planned"))
    harness.toy.deliver_delayed()
    assert harness.values() == {"old": 0}
    assert harness.state() == "planned"


@pytest.mark.parametrize(("first", "second"), list(itertools.product(FAULTS, repeat=2)))
@pytest.mark.parametrize("n", range(REQUESTS_OF_A_MOVE))
def test_repeated_rollback_completes_after_two_faults(harness: Harness, first: str, second: str, n: int) -> None:
    """They affect two successive requests of the rollback."""
    run_until_done(harness, advance("committed"))
    harness.toy.faults = {REQUESTS_OF_A_MOVE + n: first, REQUESTS_OF_A_MOVE + n + 1: second}
    harness.toy.delay_in_reads = 3
    run_until_done(harness, rollback("planned"))
    harness.toy.deliver_delayed()
    assert harness.values() == {"old": 0}


@pytest.mark.parametrize("is_deleted_soon", [False, True])
def test_object_that_is_deleted_soon_outlasts_a_late_request_for_it(harness, monkeypatch, is_deleted_soon):
    monkeypatch.setattr(Make, "retry", Retry.AND_OUTWAIT if is_deleted_soon else Retry.AS_RECORDED)
    harness.toy.faults, harness.toy.delay_in_reads = {0: "kill-late"}, 50
    run_until_done(harness, advance("committed"))
    assert (harness.clock.monotonic() >= SERVER_TIMEOUT) == is_deleted_soon
