"""The whole plan in the lab, from K3s to Talos and back, and each conversion of a machine with kills and scenarios. The longest tests come first."""

import subprocess
import time

import pytest

from portkey_migrate.commands.rehearsal import processes, run, whole_plan
from portkey_migrate.commands.rehearsal.crash_points import Checkpoint
from portkey_migrate.commands.rehearsal.rehearse import plan_for_world, rehearse
from portkey_migrate.commands.rehearsal.repeated_advance import advance_phases
from portkey_migrate.commands.rehearsal.sampling import Sample
from portkey_migrate.commands.rehearsal.whole_plan import ALL, FEW_APPS, WORLD
from portkey_migrate.commands.session.plan_files import load_plan
from portkey_migrate.lab.worlds import catalog as worlds
from tests.long.figures import show_figures
from tests.long.migration.scenarios import MACHINE, NEW_MACHINE, SUBJECTS, node_scenarios, scenario_errors
from tests.support.lab_operator import REPO
from tests.support.samples import sample_from_environment

pytestmark = [pytest.mark.world("fork"), pytest.mark.timeout(4 * 3600)]

SAMPLE = sample_from_environment()
#: The first machines of the plan. They are reached within seconds, so a sample has only these.
EARLY = (MACHINE, NEW_MACHINE)


def whole_runs():
    """The world and the seed of each. The five seeds change with each commit to the package. Outside of Git, all twenty run."""
    if not SAMPLE.is_complete:
        return [(FEW_APPS, 1)]
    command = ["git", "rev-parse", "--verify", "--quiet", "HEAD:portkey_migrate"]
    tree = subprocess.run(command, cwd=REPO, capture_output=True, check=False, text=True).stdout.strip()
    return [*((WORLD, seed) for seed in Sample(tree).choose(range(1, 21), 5, "seeds")), (FEW_APPS, 1)]


def machines():
    subjects = [f"node/{name}" for name in load_plan(REPO).nodes]
    return SAMPLE.choose([subject for subject in subjects if SAMPLE.is_complete or subject in EARLY], 1, "nodes")


def scenarios():
    return SAMPLE.choose([name for name in node_scenarios() if SAMPLE.is_complete or SUBJECTS.get(name, MACHINE) in EARLY], 4, "problems")


@pytest.mark.skipif(not SAMPLE.is_complete, reason="too long for a sample")
def test_all_can_be_rolled_back_after_each_phase(scratch):
    """The plan runs once, and a copy of the lab is rolled back after each phase."""
    processes.import_modules()
    request = run.RehearsalRequest(ALL, 1, WORLD, rollback_at="each")
    home, _ = plan_for_world(request, worlds.facts(WORLD), REPO, scratch)
    failures = {}
    with run.start_rehearsal(request, home, scratch / "state", scratch) as forward:
        forward.lab.ask("advance", seconds=run.WARM_UP_SECONDS)
        forward.lab.ask("save", path=str(scratch / "before"), state=False)
        for phase in forward.plan.phases:
            start = time.perf_counter()
            again = f"migrate rehearse all --rollback-at {phase.name}"
            if not advance_phases(forward, until=phase.name):
                failures[again] = ["the phase was not closed", *whole_plan.result_document(forward, start)["reasons"]]
                break
            with Checkpoint(forward, scratch / phase.name / "copy").resumed(scratch / phase.name) as back:
                back.record_refusal(back.run_command("rollback", ALL))
                document = whole_plan.result_document(back, start)
            show_figures(document)
            if document["reasons"] or document["verdict"] != "clean":
                failures[again] = [document["verdict"], *document["reasons"]]
    assert not failures, failures


@pytest.mark.parametrize(("world", "seed"), whole_runs())
def test_plan_runs_to_its_end(scratch, world, seed):
    document = rehearse(ALL, seed=seed, world=world, home=REPO, folder=scratch)
    show_figures(document)
    assert (document["reasons"], document["verdict"]) == ([], "clean"), f"again: migrate rehearse all --seed {seed} --world {world}"


@pytest.mark.parametrize("subject", machines())
def test_machine_survives_a_kill_at_each_point(scratch, subject):
    document = rehearse(subject, kill="all", sample=SAMPLE, home=REPO, folder=scratch)
    show_figures(document)
    assert document["verdict"] == "clean", "\n".join(document["reasons"])


@pytest.mark.parametrize("name", scenarios())
def test_scenario_of_a_machine_is_found(scratch, name):
    document = rehearse(SUBJECTS.get(name, MACHINE), scenario=name, home=REPO, folder=scratch)
    assert scenario_errors(name, document) == ()
