"""Kills at each crash point, a delayed duplicate of each call, a lost computer, a rollback from each state, and each scenario.

Most are a run of `migrate rehearse`, with more checks than its verdict. The longest tests come first.
With `POINT=N` in its environment, a test of duplicates or of a lost computer tries only the call or the crash point that has failed.
"""

import os
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from portkey_migrate.commands.rehearsal import crash_points, fault_at_each_call, processes, run
from portkey_migrate.commands.rehearsal.rehearse import example_world
from portkey_migrate.lab.verdict.fingerprint import allowed
from tests.long import lost_computer
from tests.long.crash import cases
from tests.long.crash.cases import APPS, ON_K3S, ON_TALOS
from tests.long.crash.scenarios import checks_by_scenario, refusal_errors
from tests.long.figures import show_figures
from tests.support.lab_operator import REPO
from tests.support.samples import sample_from_environment

pytestmark = [pytest.mark.world("fork"), pytest.mark.timeout(4 * 3600)]

SAMPLE = sample_from_environment()
#: In a sample, a relocation gets one case in each direction.
OF_RELOCATIONS = replace(SAMPLE, most=1)
POINT = os.environ.get("POINT", "")
DUPLICATES = f"delayed-duplicate@{POINT or 'all'}"
#: The plan and the world of the relocations.
TWO_VOLUMES = Path(__file__).parents[2] / "plans" / "two-volumes"


@pytest.fixture(scope="module", autouse=True)
def _modules():
    processes.import_modules()


def move_of(app, **options):
    return run.RehearsalRequest(app, 1, example_world(app), **options)


def relocation(task, **options):
    return run.RehearsalRequest(task, 1, str(TWO_VOLUMES / "world.yaml"), **options)


def relocation_with(disturbance):
    return pytest.mark.skipif(disturbance not in cases.relocations(SAMPLE), reason="not in this sample")


def assert_clean(document):
    show_figures(document)
    assert (document["reasons"], document["verdict"]) == ([], "clean"), "\n".join(document["reasons"])


def assert_enough(document, *, points, kills):
    """A whole run that finds few crash points has not reached the code that it is meant to test."""
    if SAMPLE.is_complete:
        assert document["crashes"]["points"] >= points
        assert document["crashes"]["by_sigkill"] >= kills


def assert_was_stopped(document):
    assert document["apps"][0]["outage_seconds"] > 0, "the app was not stopped, so no volume has changed its machine"


@pytest.mark.parametrize("way", lost_computer.WAYS)
def test_second_operator_ends_the_move_of_a_lost_computer(scratch, way):
    points, errors = lost_computer.lose_everywhere(way, REPO, scratch, SAMPLE, POINT)
    sys.stdout.write(f"{points} points\n")
    assert not errors, "\n".join(errors)


@relocation_with("kill")
def test_relocation_survives_a_kill_at_each_point(scratch):
    document = crash_points.rehearse(relocation(ON_K3S), "all", TWO_VOLUMES, scratch, OF_RELOCATIONS)
    assert_clean(document)
    assert_was_stopped(document)
    assert_enough(document, points=100, kills=8)


@relocation_with("duplicate")
def test_relocation_and_its_rollback_survive_a_duplicate_of_each_call(scratch):
    document = fault_at_each_call.rehearse(relocation(ON_K3S, fault=DUPLICATES, rollback_at="done"), TWO_VOLUMES, scratch, OF_RELOCATIONS)
    assert_clean(document)
    assert_was_stopped(document)


@pytest.mark.parametrize(("app", "points", "kills"), [("app/vaultwarden", 60, 24), ("app/speedtest", 20, 8)], ids=list(APPS))
def test_move_survives_a_kill_at_each_point(scratch, app, points, kills):
    document = crash_points.rehearse(move_of(app), "all", REPO, scratch, SAMPLE)
    assert_clean(document)
    assert_enough(document, points=points, kills=kills)


@pytest.mark.parametrize("app", APPS)
def test_move_survives_a_duplicate_of_each_call(scratch, app):
    assert_clean(fault_at_each_call.rehearse(move_of(app, fault=DUPLICATES), REPO, scratch, SAMPLE))


@relocation_with("rollback")
def test_relocation_on_talos_is_rolled_back(scratch):
    """Both clusters have the same steps, so Talos gets only this run."""
    document = run.run_rehearsal(relocation(ON_TALOS, rollback_at="done"), TWO_VOLUMES, scratch / "state", scratch)
    assert_clean(document)
    assert_was_stopped(document)
    assert document["apps"][0]["serves"] == "target"


@pytest.mark.parametrize(("app", "state"), cases.rollbacks(SAMPLE))
def test_rollback_leaves_k3s_as_it_was(scratch, app, state):
    document = run.run_rehearsal(move_of(app, rollback_at=state), REPO, scratch / "state", scratch)
    assert_clean(document)
    assert document["apps"][0]["serves"] == "source"


@pytest.mark.skipif(not SAMPLE.is_complete, reason="not in a sample")
def test_each_allowed_difference_of_an_app_occurs(scratch):
    """A line of `allowed.yaml` that is not needed could hide a new difference."""
    document = run.run_rehearsal(move_of("app/vaultwarden", rollback_at="protected"), REPO, scratch / "state", scratch)
    occurred = {(difference["object"], difference["field"]) for difference in document["differences"]}
    assert {(line.object, line.field) for line in allowed() if line.of == "app"} <= occurred


@pytest.mark.parametrize(("app", "name"), cases.scenarios(SAMPLE))
def test_scenario_is_detected_by_its_check(scratch, app, name):
    document = run.run_rehearsal(move_of(app, scenario=name), REPO, scratch / "state", scratch)
    assert refusal_errors(document, checks_by_scenario(APPS[app])[name], scratch / "state", app) == []
