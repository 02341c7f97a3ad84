"""When the condition of a copy counts as a problem."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from portkey_migrate.apps.objects import health
from portkey_migrate.apps.objects.health import health_of_app, problem_of
from portkey_migrate.core.model.changes import ObjectKey
from tests.support.demanding_app import home_with

NOW = datetime(2026, 1, 1, tzinfo=UTC)
KEY = ObjectKey("Kustomization", "flux-system", "wiki")


def copy(status, reason="Failed", age=60, **spec):
    since = (NOW - timedelta(seconds=age)).isoformat()
    return {"spec": spec, "status": {"conditions": [{"type": "Ready", "status": status, "reason": reason, "lastTransitionTime": since}]}}


@pytest.mark.parametrize("found", [copy("True"), copy("False", suspend=True), copy("Unknown", "Progressing"), copy("False", "DependencyNotReady")])
def test_what_is_ready_paused_or_at_work_is_no_problem(found):
    assert problem_of(KEY, ["Ready"], found, NOW) is None


@pytest.mark.parametrize(
    ("found", "words", "is_settled"),
    [
        (copy("False"), 'its controller says "Failed"', True),
        (copy("False", age=3), 'its controller says "Failed"', False),
        (copy("False", "DependencyNotReady", age=3600), "DependencyNotReady", True),
        ({"spec": {}}, "no controller has reported on it", False),
        (None, "Talos lacks it", False),
    ],
)
def test_problem_is_final_once_its_controller_has_had_time(found, words, is_settled):
    problem = problem_of(KEY, ["Ready"], found, NOW)
    assert (words in problem.text, problem.is_settled) == (True, is_settled)


def test_kind_that_the_role_may_not_list_is_not_taken_for_healthy(monkeypatch):
    home = home_with()
    monkeypatch.setattr(health, "readable", lambda *_: None)
    context = home.context(replace(home.inventory(), healthy=(("Certificate/wiki/wiki", "Ready"),)))
    context.migration.reached = lambda *_: True
    assert health_of_app("app/wiki", context.inventory, context).fix.endswith("- app/wiki:unhealthy:Certificate")
