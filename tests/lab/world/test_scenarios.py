"""Scenarios, and the operator's scripted answers."""

import pytest

from portkey_migrate.lab.machines.person import ScriptedAnswers
from portkey_migrate.lab.scenarios import catalog as scenarios
from portkey_migrate.lab.verdict.fingerprint import normalized
from portkey_migrate.lab.verdict.judge import users
from tests.support.lab_worlds import new_world


@pytest.mark.parametrize("world_name", ["portkey", "small"])
@pytest.mark.parametrize("name", [name for name, scenario in scenarios.registry().items() if scenario.subject == "app" and not scenario.after])
def test_initial_scenario_causes_no_outage(name: str, world_name: str) -> None:
    """The source serves the users before and after it."""
    world = new_world(world_name, 3)
    scenarios.apply(world, name)
    assert {status["serves"] for status in users(world).values()} == {"source"}
    assert all(world.environment.users.outages(app, world.started, world.now) == [] for app in users(world))


@pytest.mark.parametrize("name", ["secret-missing", "namespace-taken", "pause-not-tolerated", "ingress-shared", "target-not-paused"])
def test_scenario_changes_the_clusters(name: str) -> None:
    world = new_world("portkey", 3)
    before = normalized(world)
    scenarios.apply(world, name, "speedtest")
    assert normalized(world) != before


def test_scripted_operator_approves_by_default() -> None:
    approving, declining = ScriptedAnswers(), ScriptedAnswers(confirms=False, confirms_typed=False)
    assert (approving.answer("Go?", "confirm"), approving.answer("Type it", "confirm_typed"), approving.answer("On?", "answer")) == (
        True,
        True,
        "yes",
    )
    assert (declining.answer("Go?", "confirm"), declining.answer("Type it", "confirm_typed"), declining.answer("On?", "answer")) == (
        False,
        False,
        None,
    )
    assert ScriptedAnswers(answers={"light": "no, it blinks"}).answer("Is the light on?", "answer") == "no, it blinks"
