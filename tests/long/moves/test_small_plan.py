"""`migrate advance` completes a plan with two phases. `migrate rollback` undoes them one by one."""

import json
import shutil
from pathlib import Path

import pytest

from tests.support.lab_operator import REPO, LabOperator, lab_operator

PLAN = REPO / "tests" / "plans" / "two-apps"
pytestmark = pytest.mark.world("fork", "subprocess", "sleep")
DAY = 86400.0


def advance_until_done(operator: LabOperator) -> list[int]:
    codes = []
    for _ in range(20):
        result = operator.run_command("advance", "-y", "--confirm", "two-apps")
        codes.append(result.code)
        assert result.code == 0, result.err
        if "nothing to do" in result.out:
            return codes
        operator.wait(3 * DAY)
    raise AssertionError(f"the plan is not complete after 20 commands: {operator.states()}\n{operator.results[-1].out}")


def test_phases_are_completed_and_rolled_back(tmp_path: Path) -> None:
    """The first phase cannot be rolled back before the second one, which needs it."""
    with lab_operator(tmp_path, "small", PLAN) as operator:
        advance_until_done(operator)
        completed = operator.states()
        phases = [name for name in completed if name.startswith("phase/")]
        assert {name: completed[name] for name in phases} == dict.fromkeys(phases, "closed")
        assert {state for name, state in completed.items() if name.startswith("app/")} == {"committed"}

        app = next(name for name, state in reversed(completed.items()) if state == "committed")  # no other app needs it
        assert "is open again" in operator.run_command("rollback", *app.split("/"), "-y").err
        advance_until_done(operator)  # and not without that app
        assert operator.states() == completed

        first, second = sorted(phases)
        refused = operator.run_command("rollback", *first.split("/"), "-y")
        assert refused.code == 3, refused.err
        for phase in (second, first):
            rollback = operator.run_command("rollback", *phase.split("/"), "-y")
            assert rollback.code == 0, rollback.err
        remaining = operator.states()
        assert {state for name, state in remaining.items() if name.startswith("app/")} == {"planned"}
        assert {state for name, state in remaining.items() if name.startswith("task/")} == {"todo"}
        assert {state for name, state in remaining.items() if name.startswith("phase/")} == {"pending"}


def test_apps_of_one_row_soak_side_by_side_with_three_commands(tmp_path: Path) -> None:
    home = shutil.copytree(PLAN, tmp_path / "plan", ignore=shutil.ignore_patterns("[0-9]*.yaml"))
    (home / "phases" / "1-apps.yaml").write_text("goal: Both run on Talos\ndo: [[{app: alpha}, {app: beta}]]\n")
    (home / "phases" / "apps.yaml").write_text("apps: {alpha: {method: singleton}, beta: {method: singleton}}\n")
    with lab_operator(tmp_path, "small", home) as operator:
        assert "at least 2d," in operator.run_command("plan").out
        for state, days_left in (("prepared", 2), ("protected", 2), ("committed", 0)):
            assert operator.run_command("advance", "-y", "--confirm", "two-apps").code == 0
            status = json.loads(operator.run_command("status", "-o", "json").out)
            assert [app["state"] for app in status["apps"]] == [state, state]
            assert status["durationSeconds"] == pytest.approx(days_left * DAY, abs=60)
            assert status["next"][0]["command"] == ("migrate advance" if days_left else "migrate finish")
            operator.wait(days_left * DAY)
