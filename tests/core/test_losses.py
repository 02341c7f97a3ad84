"""A known loss blocks until the plan accepts it."""

from dataclasses import replace

import pytest

from portkey_migrate.core.losses import known_loss
from portkey_migrate.core.model.losses import LOSSES, Loss
from portkey_migrate.core.model.results import FOR_THE_QUESTION, warn, worst_of
from portkey_migrate.moves.registry import CHECKS, check_by_id
from tests.support.two_clusters import TwoClusters


def context_with(accepted):
    context = TwoClusters([], []).context()
    context.plan = replace(context.plan, accepted_losses=accepted and tuple(map(Loss.parse, accepted)))
    return context


@pytest.mark.parametrize(
    ("accepted", "verdict"),
    [(None, "warn"), ((), "block"), (("app/blog:host-ports", "app/wiki:cluster-ip"), "block"), (("app/wiki:host-ports",), "ok")],
)
def test_plan_decides_and_the_question_has_the_loss(accepted, verdict):
    result = check_by_id("app-needs-no-host-port").weigh(known_loss(context_with(accepted), "host-ports", "a port ends"))
    assert result.verdict == verdict
    assert result.fix.endswith("\n- app/wiki:host-ports") == (verdict == "block")
    assert "a port ends" in worst_of([warn("something else"), result], result).values[FOR_THE_QUESTION]


def test_loss_stops_no_rollback():
    assert known_loss(replace(context_with(()), rolling_back=True), "host-ports", "a port ends").passes


def test_loss_stops_no_move_whose_downtime_has_begun():
    context = context_with(())
    context.migration.reached = lambda _subject, state: state == "quiesced"
    assert known_loss(context, "host-ports", "a port ends").passes


def test_each_loss_has_a_check():
    assert set().union(*(check.losses for check in CHECKS.values())) == set(LOSSES)
