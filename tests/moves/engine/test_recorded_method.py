"""An app whose move has begun continues with the recorded method, also in a rollback. The method in the plan may have changed."""

from dataclasses import replace

import pytest

from portkey_migrate.core.errors import NoMethod, UnknownName
from portkey_migrate.moves import methods
from tests.support.toy_moves import APP, PLAN, Harness, advance, rollback, run_until_done


def set_method_in_plan(harness: Harness, method: str) -> None:
    harness.plan = replace(PLAN, apps={"x": replace(APP, method=method)})


def test_unknown_recorded_method_can_only_be_rolled_back(harness: Harness, monkeypatch: pytest.MonkeyPatch) -> None:
    """The method in the plan replaces it only after a rollback to the first state."""
    run_until_done(harness, advance("prepared"))
    objects_before, known = dict(harness.toy.objects), methods.METHODS
    monkeypatch.setattr(methods, "METHODS", {"other": known["toy"]})
    set_method_in_plan(harness, "other")
    assert isinstance(harness.run(advance("committed")), UnknownName)
    assert harness.toy.objects == objects_before
    assert run_until_done(harness, rollback("planned")).state == "planned"
    monkeypatch.setattr(methods, "METHODS", {**known, "other": known["toy"]})
    assert run_until_done(harness, advance("prepared")).state == "prepared"
    assert harness.plan.method_of("app/x") == "other"


def test_method_that_is_not_implemented_is_refused(harness: Harness) -> None:
    set_method_in_plan(harness, "not-implemented")
    assert isinstance(harness.run(advance("prepared")), NoMethod)
