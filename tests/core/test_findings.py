"""A finding blocks until the plan accepts it."""

from dataclasses import replace

import pytest

from portkey_migrate.core.findings import report
from portkey_migrate.core.model.results import warn, worst_of
from portkey_migrate.moves.registry import check_by_id
from tests.support.accepting import accepting
from tests.support.two_clusters import TwoClusters


def context_with(*lines, **fields):
    context = TwoClusters([], []).context()
    context.plan = replace(accepting(context.plan, *lines), **fields)
    return context


@pytest.mark.parametrize(
    ("lines", "verdict"),
    [
        ([], "block"),
        (["app/blog:host-ports", "app/wiki:cluster-ip", "app/wiki:host-ports:we"], "block"),
        (["app/wiki:host-ports"], "ok"),
        (["app/wiki:host-ports:web"], "ok"),
    ],
)
def test_plan_decides_and_the_question_has_the_loss(lines, verdict):
    result = check_by_id("app-needs-no-host-port").weigh(report(context_with(*lines), "host-ports", ["web"], "a port ends"))
    assert result.verdict == verdict
    assert result.fix.endswith("\n- app/wiki:host-ports:web") == (verdict == "block")
    assert "a port ends" in worst_of([warn("something else"), result], result).for_the_question


def test_joined_refusal_has_its_remedy_once_and_a_line_for_each_open_object():
    context = context_with("app/wiki:images:a", "app/wiki:images:d")
    result = worst_of([report(context, "images", images, "it is lost", "push it") for images in (["a", "b"], ["c"], ["d"])], warn(""))
    remedy, _, *lines = result.fix.splitlines()
    assert (remedy, lines) == ("push it", ["- app/wiki:images:b", "- app/wiki:images:c"])
    assert [*result.accepted] == ["app/wiki:images:a", "app/wiki:images:d"]


def test_refusal_of_several_objects_says_which_are_accepted():
    context = context_with("app/wiki:images:a", "app/wiki:images:c")
    assert report(context, "images", ["a", "b"], "a and b are lost").message == "a and b are lost (the plan accepts only a)"
    assert report(context, "images", ["a", "c"], "a and c are lost").message == "accepted by the plan: a and c are lost"


def test_accepted_risk_stays_a_warning_and_is_in_the_question():
    result = report(context_with("app/wiki:backup:wiki/data"), "backup", ["wiki/data"], "it is old", "combine both into one")
    assert (result.verdict, result.for_the_question) == ("warn", "Known risk: it is old.")


@pytest.mark.parametrize(("name", "verdict"), [("host-ports", "warn"), ("in-memory", "block")])
def test_only_a_risk_stops_a_rollback_or_a_downtime(name, verdict):
    context = context_with()
    assert report(replace(context, rolling_back=True), name, ["web"], "it ends").verdict == verdict
    context.migration.reached = lambda _subject, state: state == "quiesced"
    assert report(context, name, ["web"], "it ends").verdict == verdict
