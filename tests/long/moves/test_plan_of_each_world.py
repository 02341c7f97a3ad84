"""`migrate rehearse all`, `plan` and `preflight` work with the plan that `migrate init` writes for each world of the lab."""

import json
from itertools import product

import pytest

from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.lab.worlds import catalog as worlds
from tests.support.homes import answer, load
from tests.support.lab_operator import lab_operator

pytestmark = [pytest.mark.world("fork", "subprocess", "sleep"), pytest.mark.timeout(3600)]  # 29 apps on a busy computer pass the usual limit


@pytest.fixture
def plan(world, strategy, tmp_path):
    folder = tmp_path / "home"
    folder.mkdir()
    with lab_operator(tmp_path, world, folder) as operator:
        result = operator.run_command("init", "--strategy", strategy)
        assert result.code == 0, result
    answer(folder)
    if world in ("shelf", "solo"):  # the answers are for the network of portkey
        settings = folder / "phases" / "migration.yaml"
        settings.write_text(settings.read_text().replace("192.168.0.", "192.168.1."))
    return folder


def assert_all_has_moved(document):
    assert (document["verdict"], document["reasons"], document["refusal"]) == ("clean", [], "")
    assert {app["state"] for app in document["apps"]} in ({"committed"}, {"reclaimed"})


@pytest.mark.parametrize(("world", "strategy"), [*((world, "rolling") for world in worlds.names()), ("solo", "all-at-once")])
def test_apps_move_in_the_home_that_init_has_described(plan, tmp_path):
    assert_all_has_moved(rehearse("all", home=plan, home_state=tmp_path / "state", folder=tmp_path / "run"))


@pytest.mark.parametrize(("world", "strategy"), [("portkey-start", "rolling"), ("solo", "all-at-once")])
def test_machines_and_platform_move_in_the_world_itself(plan, world, tmp_path):
    document = rehearse("all", home=plan, world=world, folder=tmp_path / "run")
    assert_all_has_moved(document)
    assert {node["state"] for node in document["nodes"]} == {"joined"}


@pytest.mark.parametrize(("world", "strategy"), [("portkey-start", "rolling")])
def test_rehearsal_says_once_why_a_command_has_failed(plan, world, tmp_path):
    """A task waits for a state that never comes, and each attempt names another duration."""
    phase = plan / "phases" / "2-platform.yaml"
    phase.write_text(phase.read_text().replace("=Connected", "=Conected"))
    (reason,) = rehearse("all", home=plan, world=world, folder=tmp_path / "run")["reasons"]
    assert "timed out waiting for the condition on cephclusters/rook-ceph" in reason


@pytest.mark.parametrize("is_agent", [False, True])
def test_plan_with_a_retired_machine_reaches_its_end(tmp_path, is_agent):
    world = tmp_path / "world.yaml"
    world.write_text(json.dumps({"like": "portkey-start", "name": "retiring", "clusters": {"source": {"nodes": {"metal2": {"agent": is_agent}}}}}))
    folder = tmp_path / "home"
    folder.mkdir()
    with lab_operator(tmp_path, str(world), folder) as operator:
        assert operator.run_command("init", "--retire", "metal2").code == 0
    answer(folder)
    document = rehearse("all", home=folder, world=str(world), folder=tmp_path / "run")
    assert_all_has_moved(document)
    assert [node["state"] for node in document["nodes"]] == ["joined", "joined"]


def test_evening_can_begin_with_the_only_server(tmp_path):
    """Its agent is too small for a control plane."""
    agent = {"ip": "192.168.1.11", "cpu": "4", "memory": "906Mi", "agent": True}
    world = tmp_path / "world.yaml"
    world.write_text(json.dumps({"like": "solo", "name": "small-agent", "clusters": {"source": {"nodes": {"tiny": agent}}}}))
    folder = tmp_path / "home"
    folder.mkdir()
    with lab_operator(tmp_path, str(world), folder) as operator:
        assert operator.run_command("init", "--strategy", "all-at-once").code == 0
    answer(folder)
    settings = folder / "phases" / "migration.yaml"
    settings.write_text(settings.read_text().replace("192.168.0.", "192.168.1."))
    assert load(folder).nodes["tiny"].becomes == "worker"
    document = rehearse("all", home=folder, world=str(world), folder=tmp_path / "run")
    assert_all_has_moved(document)
    assert [node["state"] for node in document["nodes"]] == ["joined", "joined"]


def failed_previews(operator):
    """What `plan` and `preflight` print for each subject for which they neither answer nor refuse."""
    plan = load(operator.home)
    failed = {}
    for verb, subject in product(("plan", "preflight"), ("", *plan.subjects())):
        result = operator.run_command(verb, *subject.replace("/", " ").split())
        is_forbidden = result.code == 10 and "403 Forbidden" in result.err  # some worlds have only the role for the shipped plan
        if result.code not in (0, 3) and not is_forbidden:
            failed[f"{verb} {subject}"] = (result.code, result.err)
    return failed


@pytest.mark.parametrize(
    ("world", "strategy"), [*((world, "rolling") for world in worlds.names()), ("solo", "all-at-once"), ("portkey-start", "all-at-once")]
)
def test_each_subject_has_a_plan_and_a_preflight(plan, world, tmp_path):
    with lab_operator(tmp_path / "run", world, plan) as operator:
        assert failed_previews(operator) == {}


@pytest.mark.parametrize(("world", "strategy"), [("solo", "all-at-once")])
def test_each_subject_has_a_plan_and_a_preflight_after_k3s_has_ended(plan, world, tmp_path):
    """The export stands in for K3s, first without Talos and then beside it."""
    apps = [f"app {name}" for name in load(plan).apps]
    with lab_operator(tmp_path / "run", world, plan) as operator:
        for subject in ("", *apps, "task begin-downtime", *apps, "task export-k3s", "node solo --to installed"):
            result = operator.run_command("advance", *subject.split(), "-y", "--confirm", "home")
            assert result.code == 0, result
        assert failed_previews(operator) == {}
        assert operator.run_command("advance", "-y", "--confirm", "home").code == 0
        assert failed_previews(operator) == {}
