"""A request without a reply must not land after the rollback of its step. tests/long/moves tries each fault at each request."""

import pytest

from portkey_migrate.moves.engine.late_requests import SERVER_TIMEOUT
from tests.support.toy_moves import REQUESTS_OF_A_MOVE, advance, rollback, run_until_done


@pytest.mark.parametrize("number", range(REQUESTS_OF_A_MOVE))
def test_request_that_arrives_after_the_rollback_changes_nothing(harness, number):
    harness.toy.faults, harness.toy.delay_in_reads = {number: "kill-late"}, 50
    harness.run(advance("committed"))
    run_until_done(harness, rollback("planned"))
    harness.toy.deliver_delayed()
    assert harness.values() == {"old": 0}


def test_rollback_outwaits_a_creation_although_a_second_attempt_has_succeeded(harness):
    harness.toy.faults, harness.toy.delay_in_reads = {0: "late"}, 50
    run_until_done(harness, advance("prepared"))
    assert harness.clock.monotonic() < SERVER_TIMEOUT
    run_until_done(harness, rollback("planned"))
    assert harness.clock.monotonic() >= SERVER_TIMEOUT
