"""Each start that `migrate` causes in the lab asks for the new Pod of an app with `after-start`, and no other step does."""

import shutil

import pytest
import yaml

from portkey_migrate.commands.rehearsal import subjects
from portkey_migrate.commands.rehearsal.rehearse import rehearse
from portkey_migrate.commands.session.prompts import Prompter
from portkey_migrate.core.open_question import OpenQuestion
from tests.support.lab_operator import REPO

pytestmark = pytest.mark.world("fork", "subprocess", "sleep")


@pytest.fixture
def asked(tmp_path, monkeypatch):
    """Rehearses with the key, and returns the cluster of each question."""
    file = tmp_path / "questions"
    file.touch()
    answer = Prompter.answer

    def record(self, question, name=""):
        if isinstance(question, OpenQuestion):
            file.write_text(f"{file.read_text()}{question.heading}\n")
        return answer(self, question, name)

    def run(subject, home, app, world, **options):
        apps = home / "phases" / "apps.yaml"
        plan = yaml.safe_load(apps.read_text())
        plan["apps"][app]["after-start"] = [{"workload": app, "ask": "Is it unlocked?", "command": ["unlock"]}]
        apps.write_text(yaml.safe_dump(plan, sort_keys=False))
        (tmp_path / "world.yaml").write_text(yaml.safe_dump(world))
        document = rehearse(subject, seed=1, folder=tmp_path / "run", home=home, world=str(tmp_path / "world.yaml"), **options)
        assert (document["reasons"], document["blocked_by"]) == ([], [])
        headings = [line.split() for line in file.read_text().splitlines()]
        assert len({words[1] for words in headings}) == len(headings), "a Pod was asked for twice"
        return [words[3] for words in headings]

    monkeypatch.setattr(Prompter, "answer", record)
    return run


def plan_of(name, folder):
    return shutil.copytree(REPO / "tests" / "plans" / name, folder / "home")


@pytest.fixture
def shipped(tmp_path):
    return subjects.write_world_plan(REPO, tmp_path / "home", ("speedtest", "pairdrop", "excalidraw", "vaultwarden"))


def test_restart_at_the_commit_with_argo_cd(asked, tmp_path):
    home = shutil.copytree(REPO / "phases", tmp_path / "home" / "phases").parent
    shutil.copytree(REPO / "talos", home / "talos")
    world = {"like": "portkey", "apps": {"vaultwarden": {"image": "ghcr.io/dani-garcia/vaultwarden:1.34.3"}}}
    assert asked("app/vaultwarden", home, "vaultwarden", world, to="committed") == ["Talos", "Talos"]


def test_one_evening_and_the_restart_at_the_commit_with_flux(asked, tmp_path):
    assert asked("app/photos", plan_of("solo", tmp_path), "photos", {"like": "solo"}, to="committed") == ["Talos", "Talos"]


def test_two_replicas_without_downtime_there_and_back(asked, tmp_path):
    assert asked("app/blog", plan_of("attic", tmp_path), "blog", {"like": "attic"}, rollback_at="protected") == ["Talos", "Talos", "K3s", "K3s"]


def test_rollback_in_one_evening(asked, tmp_path):
    assert asked("app/notes", plan_of("solo", tmp_path), "notes", {"like": "solo"}, rollback_at="transferred") == ["K3s"]


def test_drain(asked, shipped):
    assert asked("node/metal2", shipped, "excalidraw", {"like": "portkey-start"}, to="drained") == ["K3s"]
